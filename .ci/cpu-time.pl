# `perl .ci/cpu-time.pl FILE COMMAND…` runs a command, and writes to FILE how many seconds of CPU time it has used.
#
# A shell's `times` lacks the processes that outlive their parents, such as the children of a killed replica. So on Linux this
# process adopts them, which neither bash nor Node can do. Processes that outlive the command itself are not counted.
use strict;
use warnings;

my ($file, @command) = @ARGV;
my %prctl = ("Linux x86_64\n" => 157, "Linux aarch64\n" => 167);
my $set_child_subreaper = 36;
if (my $number = $prctl{`uname -sm`}) { syscall($number, $set_child_subreaper, 1, 0, 0, 0) }

my $child = fork // die "cannot start $command[0]: $!\n";
if ($child == 0) { exec { $command[0] } @command or die "cannot start $command[0]: $!\n" }
1 until wait == $child;
my $status = $?;

my (undef, undef, $user, $system) = times;
open my $out, '>', $file or die "cannot write $file: $!\n";
printf $out "%.0f\n", $user + $system;
close $out;
exit($status & 127 ? 128 + ($status & 127) : $status >> 8);
