<?php
// Shared by the PHP drivers. $connect[$way]() returns a client. After an error a new client is created, except in the
// mode `lasting`.
function work(array $connect): void
{
    global $way, $key;
    $client = null;
    for ($number = 1; ; $number++) {
        try {
            $client ??= $connect[$way]();
            if ($client->rpush($key, $number) === false) {
                throw new Exception($client->getLastError());
            }
            echo "$number\n";
        } catch (Exception $error) {
            echo "$number ", get_class($error), ' ', strtok($error->getMessage(), "\n"), "\n";
            $client = $way === 'lasting' ? $client : null;
        }
        usleep(20000);
    }
}

[, $way, $key] = $argv;
$ports = array_slice($argv, 3);
