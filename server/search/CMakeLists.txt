# Search indexes over hashes and JSON documents; see README.md.
