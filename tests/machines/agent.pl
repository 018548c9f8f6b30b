#!/usr/bin/perl
# Runs the test's scripts in a guest, as root. It is in Perl, which every Debian has.
#
# A request is the line "TOKEN SIZE", a bash script of that size, and the script's input up to the
# end of the stream. The reply is the line "CODE SIZE", so much of its output, and its errors.
use strict;
use warnings;
use IO::Socket::INET;

my ($port, $token) = @ARGV;

sub read_exactly {
    my ($client, $size) = @_;
    my $data = '';
    sysread($client, $data, $size - length $data, length $data) or exit while length $data < $size;
    return $data;
}

sub write_file {
    my ($path, $text) = @_;
    open(my $file, '>', $path) or die "$path: $!";
    print $file $text;
    close $file;
}

sub take_file {
    my ($path) = @_;
    open(my $file, '<', $path) or die "$path: $!";
    unlink $path;
    local $/;
    return <$file>;
}

# The output goes to files, so that a process left in the background does not delay the reply.
sub serve {
    my ($client) = @_;
    my $line = '';
    $line .= read_exactly($client, 1) until $line =~ /\n/;
    my ($size) = $line =~ /^\Q$token\E (\d+)$/ or exit;
    my $base = "/run/agent/$$";
    write_file("$base.sh", read_exactly($client, $size));
    write_file('/proc/self/oom_score_adj', 0);
    open(STDIN, '<&', $client) && open(STDOUT, '>', "$base.out") && open(STDERR, '>', "$base.err")
        or die "$base: $!";
    system('bash', '-e', '-o', 'pipefail', "$base.sh");
    my $code = $? & 127 ? 128 + ($? & 127) : $? >> 8;
    unlink "$base.sh";
    1 while sysread($client, my $unread, 65536);
    my $output = take_file("$base.out");
    print $client $code, ' ', length $output, "\n", $output, take_file("$base.err");
    shutdown($client, 1);
}

my $server = IO::Socket::INET->new(LocalAddr => "10.0.2.15:$port", Listen => 64, ReuseAddr => 1)
    or die "port $port: $!";
write_file('/dev/console', "the agent listens\n");
$SIG{CHLD} = 'IGNORE';
while (1) {
    my $client = $server->accept or next;
    next if fork // 1;
    $SIG{CHLD} = 'DEFAULT';
    close $server;
    serve($client);
    exit;
}
