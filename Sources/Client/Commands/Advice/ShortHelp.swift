/// The `-h` text of commands with task options; it fits an 80×24 terminal.
enum ShortHelp {
    static let run = """
        Run a command as a task on any node of the cluster.

        USAGE: client run [<options>] <command> ...

          --here                   Outside a project: send this folder, get files back.
          -d, --detach             Print the task ID and exit without waiting.
          --name <name>            Name the task.
        \(taskOptions)
          -i, -t                   Attach standard input; allocate a terminal.
          -p, --publish <port>     Forward a local port to the task.
          --array <indices>        Run once for each index, which replaces {}.
          --grid <name=values>     Run each combination; a value replaces {name}.
          --after <tasks>          Start when these tasks are complete.
          --nodes <count>          Run on this many nodes at once.

          client run --gpus 1 python train.py

        For all options, see 'client run --help'.
        """

    static let scheduleAdd = """
        Run a command at the times of a cron expression.

        USAGE: client schedule add <name> --cron <expression> [<options>] <command> ...

          --cron <expression>      Minute, hour, day, month and weekday, or @daily.
          --tz <zone>              Time zone (default: this machine's).
          --overlap <policy>       Whether runs may overlap: forbid (default) or allow.
          --deadline <duration>    Skip a run that cannot start within this time.
          --here                   Outside a project: send this folder, for all runs.
        \(taskOptions)

          client schedule add backup --cron '30 2 * * mon-fri' ./backup.sh
          client schedule add report --cron @daily make

        For all options, see 'client schedule add --help'.
        """

    private static let taskOptions = """
          --cpus <cores>           Reserve and limit CPU cores, such as 2 or 0.5.
          --memory <size>          Reserve and limit memory, such as 512M or 2G.
          --gpus <count>           Reserve GPUs.
          --timeout <duration>     Stop the task after this time, such as 1h30m.
          --image <image>          Run in an image (default: the node's programs).
          -e, --env <key[=value]>  Set an environment variable.
        """
}
