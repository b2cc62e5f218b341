/// The options that `sbatch` and `srun` have in common.
enum JobOptions {
    static let all = honoured + harmless + refused

    private static let honoured = SlurmOption.list(
        """
        begin,b= chdir,D= comment= constraint,C= cpus-per-gpu= cpus-per-task,c= dependency,d= error,e=
        exclude,x= exclusive? export= gpus,G= gpus-per-node= gpus-per-task= gres= input,i= job-name,J=
        mem= mem-per-cpu= mem-per-gpu= mincpus= nice? no-requeue nodelist,w= nodes,N= ntasks,n=
        ntasks-per-gpu= ntasks-per-node= open-mode= output,o= partition,p= quiet,Q requeue signal=
        tasks-per-node= time,t=
        """)

    private static let harmless = SlurmOption.list(
        """
        account,A= acctg-freq= clusters,M= contiguous core-spec,S= cores-per-socket= cpu-bind= cpu-freq=
        distribution,m= get-user-env? gpu-bind= gpu-freq= gres-flags= hint= kill-on-invalid-dep=
        mail-type= mail-user= mem-bind= network= no-kill,k? ntasks-per-core= ntasks-per-socket=
        oversubscribe,s prefer= profile= propagate? qos,q= reservation= sockets-per-node= spread-job
        switches= threads-per-core= time-min= tmp= use-min-nodes verbose,v wait-all-nodes= wckey=
        """, .harmless)

    private static let refused: [SlurmOption] = [
        ("uid= gid=", "a job runs as its submitter"),
        ("hold,H", "jobs cannot be held; use --begin or --dependency"),
        ("deadline=", "use --time, or scancel"),
        ("licenses,L=", "offer them with 'daemon start --resource', and use --gres"),
        ("overcommit,O", "each task needs a CPU; lower --ntasks"),
        ("container= container-image=", "use 'client run --image'"),
        ("export-file=", "export the variables, or use --export"),
        ("priority=", "use --nice"),
    ].flatMap { SlurmOption.list($0.0, .refused($0.1)) }
}
