# The manual as a site. Build it with Scripts/manual, which collects the pages.
site_name: Magpie
docs_dir: .build/manual/pages
site_dir: .build/manual/site

theme:
  name: material
  # The theme's fonts would come from another host.
  font: false
  features: [content.code.copy, navigation.footer, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: black}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: black}

hooks: [Scripts/lib/manual_hooks.py]
extra_css: [Docs/Site/style.css]
extra_javascript: [Docs/Site/search.js]

plugins:
  - search:
      separator: '[\s\-,:;=$/()\[\]{}"]+|\.(?!\d)'
      # No stop words: `--here`, `--with` and `why` mean something.
      pipeline: [trimmer]

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # GitHub's anchors.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

# A warning fails the build.
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

not_in_nav: /Docs/Internals/Decisions/0*.md

nav:
  - Overview: README.md
  - Start:
      - Docs/Install.md
      - Docs/Guides/Cluster.md
      - Docs/Tutorial.md
      - Docs/OneMachine.md
      - Docs/Guides/RemoteAccess.md
      - Docs/Guides/Laptop.md
      - Docs/Guides/Slurm.md
      - Examples/README.md
  - Run:
      - Docs/Guides/Projects.md
      - Docs/Guides/Tasks.md
      - Docs/Guides/Files.md
      - Docs/Guides/Inputs.md
      - Docs/Guides/Environments.md
      - Docs/Guides/Python.md
      - Docs/Guides/Arrays.md
      - Docs/Guides/Runs.md
      - Docs/Guides/Updates.md
      - Docs/Guides/Messages.md
      - Docs/Guides/Data.md
      - Docs/Guides/Developing.md
      - Docs/Guides/Interactive.md
      - Docs/Guides/Network.md
      - Docs/Guides/Images.md
      - Docs/Guides/Containers.md
  - Scale:
      - Docs/Guides/Resources.md
      - Docs/Guides/GPUs.md
      - Docs/Guides/Architectures.md
      - Docs/Guides/Queue.md
      - Docs/Guides/Retries.md
      - Docs/Guides/LongJobs.md
      - Docs/Guides/MultiNode.md
      - Docs/Guides/Schedules.md
      - Docs/Guides/HeadJobs.md
  - Operate:
      - Docs/Operations.md
      - Docs/Guides/Maintenance.md
      - Docs/Upgrading.md
      - Docs/Guides/Recovery.md
      - Docs/Guides/Users.md
      - Docs/Guides/Usage.md
      - Docs/Guides/Dashboard.md
      - Docs/Monitoring.md
      - Docs/Guides/Rootless.md
  - Reference:
      - Docs/Reference/client.md
      - Docs/Reference/daemon.md
      - Docs/Reference/Formats.md
      - Docs/Reference/Troubleshooting.md
      - Docs/Guarantees.md
      - CHANGELOG.md
      - Docs/Reference/Arrays.md
      - Docs/Reference/Cluster.md
      - Docs/Reference/Containers.md
      - Docs/Reference/Environments.md
      - Docs/Reference/Files.md
      - Docs/Reference/LongJobs.md
      - Docs/Reference/Messages.md
      - Docs/Reference/Monitoring.md
      - Docs/Reference/MPI.md
      - Docs/Reference/Operations.md
      - Docs/Reference/Projects.md
      - Docs/Reference/Python.md
      - Docs/Reference/RemoteAccess.md
      - Docs/Reference/Resources.md
      - Docs/Reference/Runs.md
      - Docs/Reference/Data.md
      - Docs/Reference/Schedules.md
      - Docs/Reference/Slurm.md
      - Docs/Reference/Sync.md
      - Docs/Reference/Tasks.md
      - Docs/Reference/Updates.md
      - Docs/Reference/Upgrading.md
      - Docs/Reference/Users.md
  - Study:
      - Docs/Performance.md
      - Docs/Fairness.md
      - Docs/Simulator.md
      - Docs/Studies.md
      - Docs/Reference/simulate.md
  - Develop:
      - ARCHITECTURE.md
      - HANDBOOK.md
      - Docs/Dependencies.md
      - Docs/Internals/README.md
      - Docs/Internals/Safety.md
      - Docs/Internals/Security.md
      - Docs/Internals/Membership.md
      - Docs/Internals/Measurements.md
      - Docs/Internals/Validation.md
      - Docs/Internals/NVIDIA.md
      - Docs/Internals/Releasing.md
      - Docs/Internals/Decisions/README.md
