title: A stored study
question: Does a later version read the runs that this one has stored?
parameters: {nodes: 3, tasks: 10}
policies: [proportional]
seeds: 1
