#!/bin/bash
#SBATCH --mem=200M
#SBATCH --output=/dev/null
# shellcheck disable=SC2016 # Perl has its own variables.

# The script, a task that changes its process title, and its worker each log their signals.
trap 'echo USR2 >>heard-script' USR2
trap 'echo TERM >>heard-script' TERM
srun perl -e '$0 = "x" x 100000; open my $log, ">>", fork ? "heard-task" : "heard-worker"; $log->autoflush;
    $SIG{$_} = sub { print $log "$_[0]\n"; if ($_[0] eq "TERM") { wait; exit } } for qw(USR1 USR2 TERM);
    print $log "up\n"; sleep 1 while 1' &
until wait; do :; done
