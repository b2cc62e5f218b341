/// The one table of options for `sbatch`, `srun` and `salloc`: on command lines, in `#SBATCH` lines and in variables.
package enum JobOptions {
    private typealias Row = (tools: Set<SlurmTool>, support: SlurmOption.Support, words: String)

    private static let all: Set<SlurmTool> = [.sbatch, .srun, .salloc]

    private static let rows: [Row] = [
        (
            all, .honoured,
            """
            chdir,D= comment= cpus-per-task,c= exclude,x= exclusive? gpus,G= gpus-per-node= gpus-per-task=
            gres= job-name,J= nodelist,w= nodes,N= ntasks,n= ntasks-per-node= quiet,Q tasks-per-node= time,t=
            gpu-bind= mem= mem-per-cpu= ntasks-per-gpu= overcommit,O
            """
        ),
        (
            all, .honouredForJobs,
            """
            begin,b= constraint,C= cpus-per-gpu= dependency,d= licenses,L= mem-per-gpu=
            hold,H mail-type= mincpus= nice? no-requeue partition,p= requeue signal=
            """
        ),
        ([.sbatch, .srun], .honoured, "error,e= export= input,i= open-mode= output,o= propagate?"),
        ([.sbatch], .honoured, "array,a= parsable test-only wait,W wrap="),
        (
            [.srun], .honoured,
            """
            exact jobid= kill-on-bad-exit,K? label,l mpi= overlap preserve-env,E pty relative,r= unbuffered,u
            wait,W= whole
            """
        ),
        ([.salloc], .honoured, "no-shell"),
        (
            all, .harmless,
            """
            account,A= acctg-freq= clusters,M= contiguous core-spec,S= cores-per-socket= cpu-bind= cpu_bind=
            cpu-freq= distribution,m= get-user-env? gpu-freq= gres-flags= hint= kill-on-invalid-dep=
            mail-user= mem-bind= network= no-kill,k? ntasks-per-core= ntasks-per-socket=
            oversubscribe,s prefer= profile= qos,q= reservation= sockets-per-node= spread-job
            switches= threads-per-core= time-min= tmp= use-min-nodes verbose,v wait-all-nodes= wckey=
            """
        ),
        ([.srun], .harmless, "resv-ports? slurmd-debug="),
        (all, .refused("a job runs as its submitter"), "uid= gid="),
        (all, .refused("use --time, or scancel"), "deadline="),
        (all, .refused("use 'client run --image'"), "container= container-image="),
        (all, .refused("export the variables, or use --export"), "export-file="),
        (all, .refused("use --nice"), "priority="),
        ([.srun, .salloc], .refused("jobs have no display"), "x11?"),
        ([.srun], .refused("start one step for each program"), "multi-prog"),
    ]

    /// Maps options to variables; `time=TIMELIMIT` means that `SBATCH_TIMELIMIT` sets `--time`.
    private static let variables = """
        account array=ARRAY_INX constraint cpus-per-gpu error exclusive export gpus gpus-per-node
        gpus-per-task gres input job-name mem=MEM_PER_NODE mem-per-cpu mem-per-gpu no-requeue open-mode
        output partition qos requeue reservation signal time=TIMELIMIT wait wckey
        """

    /// The variables that set options of `srun`; their names follow no rule.
    private static let srunVariables = """
        cpus-per-task=SRUN_CPUS_PER_TASK export=SLURM_EXPORT_ENV kill-on-bad-exit=SLURM_KILL_BAD_EXIT
        label=SLURM_LABELIO overlap=SLURM_OVERLAP unbuffered=SLURM_UNBUFFEREDIO wait=SLURM_WAIT
        """

    /// The options that one Slurm command accepts.
    package static func of(_ tool: SlurmTool) -> [SlurmOption] {
        rows.filter { $0.tools.contains(tool) }.flatMap { SlurmOption.list($0.words, $0.support) }
    }

    /// The options that are set by variables such as `SBATCH_PARTITION` or `SALLOC_TIMELIMIT`.
    package static func fromVariables(of tool: SlurmTool, _ own: Variables) throws -> SlurmArguments
    {
        let options = of(tool)
        let (prefix, table) = tool == .srun ? ("", srunVariables) : ("\(tool)_", variables)
        let words = table.split(whereSeparator: \.isWhitespace).compactMap { word -> String? in
            let names = word.split(separator: "=")
            let name = "\(prefix)\(names[names.count - 1])".uppercased().map {
                $0 == "-" ? "_" : $0
            }
            guard let value = own[String(name)],
                let option = options.first(where: { $0.name == names[0] })
            else { return nil }
            // Ignore an empty value, which scripts get by copying an unset SLURM_CPUS_PER_TASK.
            if tool == .srun, value.isEmpty, option.value == .required { return nil }
            guard option.value == .none else { return "--\(option.name)=\(value)" }
            return ["0", "no"].contains(value.lowercased()) ? nil : "--\(option.name)"
        }
        return try SlurmArguments(words, options)
    }
}
