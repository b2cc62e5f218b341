# shellcheck shell=bash disable=SC2016,SC2088,SC2154,SC2164,SC2317 # Tasks expand their own variables, helpers call functions by name, and any failure ends a case.
# The cases of Scripts/trials/real-programs, which sets `work`, `scenarios` and `micromamba`.

# with_python FILE...: activates the environment, and copies these programs into the project.
with_python() {
    PATH=~/envs/ml/bin:$PATH
    for file; do cp "$scenarios/programs/$file" .; done
}

# run ARGUMENT...: `client run`, which keeps its errors for `said` and `lines`.
run() { { client run "$@" 2>&1 >&3 | tee "$work/said" >&2; } 3>&1; }
said() { grep -qE -e "$1" "$work/said"; }
lines() { grep '^client:' "$work/said" | grep -cviE 'waiting|queued|uploading|downloading|copying|fetching|compiling|nothing enforces' || true; }

# as_at_home COMMAND: it prints the same on the cluster, and the client adds nothing.
as_at_home() {
    local expected
    expected=$("$@")
    prints "$expected" run "$@"
    prints 0 lines
}

# after_question COMMAND: runs it on the cluster from a terminal, where one question gets a yes.
after_question() {
    echo y | SHELL=/bin/bash script -qec "client run ${*@Q}" /dev/null | tee "$work/said"
    prints 1 grep -cF '[Y/n' "$work/said"
}

# with_stats: activates conda's environment with R, CmdStan, Go and Meson, as a user's shell does.
with_stats() {
    set +ux
    eval "$("$micromamba" shell activate --shell bash --prefix ~/envs/stats)"
    set -ux
}

# on_terminal COMMAND: runs it on the cluster from a terminal, where a question gets a yes; it may fail.
on_terminal() { { echo y | SHELL=/bin/bash script -qec "client run ${*@Q}" /dev/null || true; } | tee "$work/said"; }

# after_looking NAME RESULT COMMAND: the task lacks ~/NAME, the client says so and asks, and then all is as at home.
#
# The function RESULT prints what the command has computed, given its output, and removes its files.
after_looking() {
    local name=$1 result=$2 expected
    shift 2
    "$@" >"$work/out"; expected=$("$result" <"$work/out"); [ -n "$expected" ]
    # A copy of the project shows the run without a terminal, after which this one would ask before its start.
    (
        rm -rf "$PWD-piped"; cp -a . "$PWD-piped"; cd "$PWD-piped"
        run "$@" >"$work/out" || true
        [ "$("$result" <"$work/out" || true)" != "$expected" ]
        said "the task looked for ~/$name"; said "to send that, add: --home-path [^ ]*/$name"
    )
    on_terminal "$@"
    said "the task looked for ~/$name"; said "Send (it|these) with this project's runs. .Y/n"
    said 'client: saved; run it again with: .*client run '
    "$result" </dev/null >/dev/null || true
    # The settings that have just been sent may name another path.
    on_terminal "$@"; "$result" </dev/null >/dev/null || true
    run "$@" >"$work/out"; prints 0 lines
    prints "$expected" "$result" <"$work/out"
}

# column TASK FILE NAME: prints one cell of `client compare`.
column() {
    client compare "$1" --read "$2" -o csv | python3 -c 'import csv, sys; print(next(csv.DictReader(sys.stdin))[sys.argv[1]])' "$3"
}

try_keras() {
    with_python resume.py
    mkdir -p ~/.keras; echo '{"backend": "torch", "floatx": "float64"}' >~/.keras/keras.json
    on_terminal python -c 'import os, keras'; said 'looked for ~/.keras'
    run python resume.py 10
    as_at_home python resume.py 0
    prints 'ck10.keras float64' python resume.py 0
}

try_pyscf() {
    with_python
    echo 'B3LYP_WITH_VWN5 = True' >~/.pyscf_conf.py
    echo 'from pyscf import gto
water = gto.M(atom="O 0 0 0; H 0 0.757 0.587; H 0 -0.757 0.587", basis="6-31g", verbose=0)
print(f"{water.RKS(xc='"'b3lyp'"').kernel():.4f}")' >scf.py
    after_looking .pyscf_conf.py cat python scf.py
}

try_multiqc() {
    with_python
    printf 'extra_fn_clean_exts: [_lane1]\nno_version_check: true\n' >~/.multiqc_config.yaml
    mkdir logs
    printf '%s\n' '10 + 0 in total (QC-passed reads + QC-failed reads)' '9 + 0 mapped (90.00% : N/A)' >logs/liver_lane1.flagstat
    samples() { cut -f 1 multiqc_data/multiqc_samtools_flagstat.txt && rm -r multiqc_data; }
    after_looking .multiqc_config.yaml samples multiqc --no-report --module samtools logs
}

try_dlt() {
    with_python
    mkdir -p .dlt ~/exports; printf '{"n": 1}\n{"n": 2}\n' >~/exports/a.jsonl
    printf '[runtime]\ndlthub_telemetry = false\n[sources.filesystem]\nbucket_url = "%s"\n' ~/exports >.dlt/config.toml
    echo 'from dlt.sources.filesystem import filesystem, read_jsonl
print(list(filesystem(file_glob="*.jsonl") | read_jsonl()))' >load.py
    after_looking exports cat python load.py
}

try_yolo() {
    with_python
    mkdir -p ~/.config; rm -rf ~/.config/Ultralytics
    yolo settings sync=False weights_dir="$HOME/weights"
    # Ultralytics makes the file private, and the client offers no private file.
    chmod 644 ~/.config/Ultralytics/settings.json
    mkdir -p ~/weights
    python -c 'import sys, ultralytics; ultralytics.YOLO("yolo11n.yaml").save(sys.argv[1])' ~/weights/yolo11n.pt
    cp "$(python -c 'from ultralytics import ASSETS; print(ASSETS)')/bus.jpg" .
    found() { grep -o 'bus.jpg: [^,]*'; }
    after_looking .config/Ultralytics found yolo predict model=yolo11n.pt source=bus.jpg imgsz=64 save=False
}

try_keras_import() {
    with_python
    mkdir -p ~/.keras; echo '{"backend": "torch", "floatx": "float64"}' >~/.keras/keras.json
    printf 'import os, keras\nprint(keras.backend.backend(), keras.config.floatx())\n' >fit.py
    after_looking .keras cat python fit.py
}

try_unnamed_model() {
    with_python
    # Other cases have their own models in the usual cache.
    export HF_HUB_CACHE=~/models
    python -c 'import sqlite3, sys
sqlite3.connect("jobs.db").executescript(f"create table jobs as select {sys.argv[1]!r}")' sentence-transformers/all-MiniLM-L6-v2
    echo 'import sqlite3, transformers
name, = sqlite3.connect("jobs.db").execute("select * from jobs").fetchone()
print(transformers.AutoModel.from_pretrained(name).pooler.dense.weight[0, :3].tolist())' >model.py
    local expected
    expected=$(python model.py)
    if run python model.py; then return 1; fi
    said 'your model cache has .*MiniLM.*--with .*/models$'
    prints "$expected" bash -c "$(sed -n 's/.*for example: //p' "$work/said")"
}

try_cmdstan() {
    with_stats
    { echo lp__,accept_stat__,theta; for n in $(seq 20); do echo "-$n,1,$((n * n % 7))"; done; } >draws.csv
    as_at_home "$CMDSTAN/bin/stansummary" draws.csv
}

try_activation() {
    with_stats
    [[ -d $GOROOT && -n $CMAKE_PREFIX_PATH ]]
    as_at_home true
    on_terminal true; prints 0 awk '/Y.n/ { n++ } END { print n + 0 }' "$work/said"
    as_at_home go env GOROOT
}

try_renv() {
    with_stats
    mkdir -p small/R; echo 'one <- 1' >small/R/one.R; echo 'export(one)' >small/NAMESPACE
    printf 'Package: small\nVersion: 1.0\nRepository: CRAN\n' >small/DESCRIPTION
    mkdir -p "$work/library"; R CMD INSTALL -l "$work/library" small
    Rscript -e 'renv::init(bare = TRUE, restart = FALSE)'
    Rscript -e 'renv::hydrate("small", sources = commandArgs(TRUE))' "$work/library"
    find renv/library -type l -name small | grep .
    prints 0 awk '/the link|To send/ { n++ } END { print n + 0 }' <(client init)
    as_at_home Rscript -e 'cat(small::one)'
}

try_plot() {
    with_stats
    rm -rf "$CONDA_PREFIX"/var/cache/fontconfig/*
    run Rscript -e 'png("a.png"); plot(1:3)'; prints 0 lines; [ -s a.png ]
}

try_meson() {
    with_stats
    echo 'int one(void) { return 1; }' >one.c
    printf '%s\n' "project('one', 'c')" "shared_library('one', 'one.c', version: '1.2.3')" >meson.build
    run meson setup build; prints 0 lines
    [[ -L build/libone.so && ! -e build/libone.so ]]
}

try_extensions() {
    with_python kernel.py
    kernel() { echo "extern \"C\" int answer() { return $1; }" >kernel.cpp; }
    # The compiler waits for this pipe, so the task is canceled with its lock.
    echo '#include "/tmp/pipe"' >kernel.cpp
    client run -d --name stuck sh -c 'mkfifo /tmp/pipe; python kernel.py & exec 3>/tmp/pipe; echo building; wait'
    await "the build has begun" sh -c 'client logs stuck | grep -x building'
    client cancel stuck
    kernel 1; client run -d --name old python kernel.py
    kernel 2; client wait old
    prints 2 run python kernel.py
    prints 1 client logs old
}

try_make() {
    echo 'int main() {}' >tool.c
    printf '$(PWD)/build/tool: tool.c\n\tmkdir -p build; cc -o $@ $<\nclean:\n\trm -r build\n' >Makefile
    run make; prints 0 lines; build/tool
    as_at_home make
    run make clean; [ ! -e build ]
    run make; build/tool
}

try_pixi() {
    cd ~/tasks; client init
    PATH=~/.pixi/bin:$PATH
    [ "$(pixi run j)" != "$(jq --version)" ]
    as_at_home pixi run j
}

try_accelerate() {
    with_python
    accelerate config default --mixed_precision bf16
    printf 'from accelerate import Accelerator\nprint(Accelerator().mixed_precision)\n' >train.py
    prints bf16 run accelerate launch train.py; prints 0 lines
}

try_wandb() {
    with_python
    mkdir -p conf/wandb; echo trial >conf/wandb/project
    printf 'import wandb\nrun = wandb.init(project=open("conf/wandb/project").read().strip())\nprint(run.settings.mode)\nrun.finish()\n' >log.py
    wandb offline
    prints offline run python log.py; prints 0 lines
    prints offline python log.py
    mkdir -p ~/image"$HOME"; touch ~/image"$HOME/own"
    client image import ~/image tracker
    prints offline run --image tracker python3 log.py
}

try_metrics() {
    with_python metrics.py
    run --name fit python metrics.py
    prints 0.25 column fit 'lightning_logs/*/metrics.csv' val_loss
    prints 0.5 column fit trainer/trainer_state.json log_history.eval_loss
    prints 0.3 column fit progress.log loss
    run --name table Rscript -e 'write.csv(data.frame(loss = c(1, NA), acc = c(1, NA)), "r.csv", row.names = FALSE)'
    prints nan column table r.csv loss
    for file in pandas.csv tensors.csv; do prints nan column fit $file loss; done
}

try_hub() {
    with_python
    echo 'from transformers import AutoModel
print(AutoModel.from_pretrained("sentence-transformers/all-MiniLM-L6-v2").pooler.dense.weight[0, :3].tolist())' >model.py
    local expected hub=~/.cache/huggingface/hub
    realpath "$hub"/models*/snapshots/*/model.safetensors | grep "^$hub/blobs/"
    expected=$(python model.py)
    prints "$expected" run python model.py; prints 0 lines
    cp -a "$hub" "$work/volume"
    export HF_HOME=$work/volume
    prints "$expected" run -v "$HF_HOME:$HF_HOME" python model.py
    prints 0 awk '/MiniLM/ { n++ } END { print n + 0 }' <(client run --dry-run -v "$HF_HOME:$HF_HOME" python model.py)
    # The node gets the whole model, and the home loses the weights.
    run -v "$HF_HOME:$HF_HOME" sh -c 'cd; mkdir -p .cache/huggingface; cp -a "$HF_HOME/hub" .cache/huggingface'
    rm "$HF_HOME"/hub/models*/snapshots/*/model.safetensors
    prints "$expected" run python model.py
    TRITON_CACHE_DIR=~/.cache/triton as_at_home printenv TRITON_CACHE_DIR
}

try_datasets() {
    with_python
    printf 'from datasets import load_dataset\nprint(load_dataset("lab/MySet", split="train")[:])\n' >rows.py
    as_at_home python rows.py
}

try_torchvision() {
    with_python
    echo 'from torchvision import models
for make in models.mnasnet0_5, models.shufflenet_v2_x1_0, models.efficientnet_b0:
    print(next(make(weights="DEFAULT").parameters())[0, 0, 0].tolist())' >weights.py
    as_at_home python weights.py
}

try_llm() {
    with_python
    rm -rf ~/.config/io.datasette.llm
    llm models default echo; llm first </dev/null
    # The client asks about the log before the start, and about the default model once that was missed.
    on_terminal llm models default; on_terminal llm models default; said default_model.txt
    run llm second </dev/null
    prints 'first second' jq -r 'map(.prompt) | join(" ")' <(llm logs --json)
}

try_blast() {
    printf '>hemoglobin\nMVLSPADKTNVKAAWGKVGAHAGEYGAEALERMFLSFPTTKTYFPHF\n' >q.fa
    makeblastdb -in q.fa -dbtype prot -out ~/blastdb/globins
    export BLASTDB=~/blastdb
    after_question blastp -db globins -query q.fa; said 'BLASTDB names ~/blastdb'; said 'Identities = 47/47'
    as_at_home blastp -db globins -query q.fa -outfmt 6
}

try_bowtie() {
    local bases=GGGCGGCGACCTCGCGGGTTTTCGCTATTTATGAAAATTTTCCGGTTTAAGGCGTTTCCG
    export BT2_HOME=~/bowtie2
    mkdir -p "$BT2_HOME" ~/reads; ln -s ~/reads reads
    printf '>lambda\n%s\n' $bases >"$BT2_HOME/lambda.fa"; printf '>one\n%s\n' "${bases:10:40}" >reads/one.fa
    echo 'bowtie2-build -q "$BT2_HOME/lambda.fa" lambda && bowtie2 --no-hd -fx lambda -U "$1"' >align.sh
    after_question sh align.sh reads/one.fa; said 'lambda.11.*40M'
    as_at_home sh align.sh reads/one.fa
}

try_installs() {
    # holds_back NAME COMMAND: the client's one line has a command that fetches the installed file NAME.
    holds_back() {
        run "${@:2}"; prints 1 lines
        rm -rf "$work/held"
        bash -c "$(sed -n 's/.*, run: \(client cp .*\) FOLDER$/\1/p' "$work/said") $work/held"
        find "$work/held" -type f -name "$1" | grep .
    }
    printf 'install:\n\tinstall -D Makefile $(HOME)/.local/bin/tool\n' >Makefile
    holds_back tool make install; [ ! -e ~/.local/bin/tool ]
    mkdir -p small/R "$(Rscript -e 'cat(path.expand(Sys.getenv("R_LIBS_USER")))')"
    printf 'Package: small\nVersion: 1.0\n' >small/DESCRIPTION; touch small/NAMESPACE; echo 'one <- 1' >small/R/one.R
    R CMD INSTALL small
    holds_back small.rdb R CMD INSTALL small
    python3 -m venv .venv; PATH=$PWD/.venv/bin:$PATH
    echo 'import setuptools; setuptools.setup(name="tiny", py_modules=["setup"])' >setup.py
    holds_back setup.py pip install .; if pip show tiny; then return 1; fi
}

try_julia() {
    install -D ~/envs/ml/bin/julia ~/.juliaup/bin/julialauncher; ln -sf julialauncher ~/.juliaup/bin/julia
    cp ~/envs/ml/bin/juliaup ~/.juliaup/bin; echo '{}' >~/.juliaup/juliaupself.json
    export JULIAUP_DEPOT_PATH=~/depot PATH=~/.juliaup/bin:$PATH
    rm -f ~/depot/juliaup/juliaup.json
    juliaup config versionsdbupdateinterval 0; juliaup link own ~/depot/juliaup/julia/bin/julia; juliaup default own
    rm -rf ~/.julia/config
    as_at_home julia -e 'print(VERSION)'
    mkdir -p ~/.julia/config; echo 'answer = 42' >~/.julia/config/startup.jl
    on_terminal julia -e 'exit(answer - 42)'; said 'looked for ~/.julia'
    run julia -e 'exit(answer - 42)'
}
