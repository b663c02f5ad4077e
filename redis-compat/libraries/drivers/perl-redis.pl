# The driver for Perl's Redis. After a timeout, its connection would take the late reply for the next command's, so the
# driver creates a new client.
use strict;
use warnings;
use Redis;
use Time::HiRes 'sleep';

my ($way, $key, @ports) = @ARGV;
my @nodes = map { "127.0.0.1:$_" } @ports;
my %limits = (cnx_timeout => 0.5, read_timeout => 0.5, write_timeout => 0.5, reconnect => 2, every => 50_000);
my %sentinels = map { ("sentinels_$_" => 0.5) } qw(cnx_timeout read_timeout write_timeout);

sub connected {
    return Redis->new(server => $nodes[0]) if $way eq 'default';
    return Redis->new(server => $nodes[0], %limits, read_timeout => 10) if $way eq 'plain';
    return Redis->new(sentinels => [@nodes], service => 'mymaster', %limits, %sentinels);
}

$| = 1;
my $client;
for (my $number = 1; ; $number++) {
    if (eval { $client //= connected(); $client->rpush($key, $number); 1 }) {
        print "$number\n";
    } else {
        print "$number ", (split /\n/, $@)[0], "\n";
        undef $client;
        push @nodes, shift @nodes if $way eq 'sentinel';  # the library does not skip an unresponsive Sentinel
    }
    sleep 0.02;
}
