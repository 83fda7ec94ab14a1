# Runs stages in the order of their dependencies, side by side where it can. Sourced by Tests/run.
#
#   setup NAME NEEDS AFTER DESCRIPTION   installs or builds something; runs whenever a selected stage needs it
#   check NAME NEEDS AFTER DESCRIPTION   tests something; --resume skips it once it has passed
#   group NAME STAGES DESCRIPTION
#
# A stage runs the function stage_NAME. It needs the stages in NEEDS to pass first, and merely waits for those in AFTER.
# Both must be declared before it. Without arguments, the group "default" runs, or every stage if there is none.

stage_directory=.build/stages
progress_seconds=30 progress_printed=0
stage_names=()
group_names=()
declare -A kind needs after members description outcome running

declare_stage() { stage_names+=("$2"); kind[$2]=$1 needs[$2]=$3 after[$2]=$4 description[$2]=$5; }
setup() { declare_stage setup "$@"; }
check() { declare_stage check "$@"; }
group() { group_names+=("$1"); members[$1]=$2 description[$1]=$3; }

list_stages() {
    local name
    for name in "${stage_names[@]}"; do printf '%-12s %s\n' "$name" "${description[$name]}"; done
    for name in "${group_names[@]}"; do printf '%-12s %s: %s\n' "$name" "${description[$name]}" "${members[$name]}"; done
}

usage_error() { echo "$1" >&2; exit 2; }

select_stage() {
    local name=$1 other
    if [ -z "$name" ]; then
        usage_error "A stage's name is empty. --list shows the stages."
    elif [ -n "${members[$name]:-}" ]; then
        for other in ${members[$name]}; do select_stage "$other"; done
    elif [ -z "${kind[$name]:-}" ]; then
        usage_error "There is no stage '$name'. --list shows the stages."
    elif $is_resuming && [ "${kind[$name]}" = check ] && [ -e "$stage_directory/$name.passed" ]; then
        outcome[$name]="passed earlier"
    else
        outcome[$name]=waiting
        for other in ${needs[$name]}; do select_stage "$other"; done
    fi
}

is_pending() { [[ ${outcome[$1]:-} =~ ^(waiting|running)$ ]]; }

run_stage() { (set -e; "stage_$1"); }

start_stage() {
    local name=$1 file=$stage_directory/$1
    printf '%5d s  %s: started; see %s.log\n' "$SECONDS" "$name" "$file"
    # In its own process group, so that an interrupt can end everything that it has started.
    set -m
    (
        set +e
        TIMEFORMAT='%0R %0U %0S'
        { time run_stage "$name" </dev/null >"$file.log" 2>&1; } 2>"$file.time"
    ) 9>&- &
    set +m
    running[$!]=$name outcome[$name]=running
}

start_ready_stages() {
    local name other
    for name in "${stage_names[@]}"; do
        [ "${outcome[$name]:-}" = waiting ] || continue
        for other in ${needs[$name]}; do
            if [[ ${outcome[$other]} =~ ^(FAILED|not\ run)$ ]]; then outcome[$name]="not run"; continue 2; fi
        done
        for other in ${needs[$name]} ${after[$name]}; do
            if is_pending "$other"; then continue 2; fi
        done
        start_stage "$name"
    done
}

# `wait -n` would miss a stage that has ended before the call.
finish_ended_stages() {
    local pid name
    for pid in "${!running[@]}"; do
        if kill -0 "$pid" 2>/dev/null; then continue; fi
        name=${running[$pid]}
        unset "running[$pid]"
        if wait "$pid"; then
            outcome[$name]=passed
            touch "$stage_directory/$name.passed"
        else
            outcome[$name]=FAILED
            cat "$stage_directory/$name.log"
        fi
        # A test that crashes leaves its servers running.
        kill -KILL -- "-$pid" 2>/dev/null || true
        printf '%5d s  %s: %s\n' "$SECONDS" "$name" "${outcome[$name]}"
    done
}

# One line about a running stage, from its log. The sourcing script may redefine this.
progress_of() { tail -n 1 "$1"; }
# The same for the lines that explain a failed stage.
failure_of() { tail -n 40 "$1"; }

print_progress() {
    local name line
    if ((SECONDS - progress_printed < progress_seconds)); then return; fi
    progress_printed=$SECONDS
    for name in "${running[@]}"; do
        line=$(progress_of "$stage_directory/$name.log" | tr -d '[:cntrl:]') || true
        printf '%5d s  %s: %s\n' "$SECONDS" "$name" "${line:0:100}"
    done
}

# Failures are repeated at the end, because a CI service may show only the last lines.
print_summary() {
    local name wall user system cpu_total=0
    for name in "${stage_names[@]}"; do
        if [ "${outcome[$name]:-}" != FAILED ]; then continue; fi
        printf '\n== the end of %s\n' "$stage_directory/$name.log"
        failure_of "$stage_directory/$name.log"
    done
    printf '\n%-12s %7s %7s  %s\n' stage "wall s" "CPU s" outcome
    for name in "${stage_names[@]}"; do
        case ${outcome[$name]:-} in
        '') ;;
        passed | FAILED)
            read -r wall user system <"$stage_directory/$name.time" || wall=0 user=0 system=0
            cpu_total=$((cpu_total + user + system))
            printf '%-12s %7d %7d  %s\n' "$name" "$wall" $((user + system)) "${outcome[$name]}"
            ;;
        *) printf '%-12s %7s %7s  %s\n' "$name" - - "${outcome[$name]}" ;;
        esac
    done
    printf '%-12s %7d %7d\n' total "$SECONDS" "$cpu_total"
}

# SIGINT comes first, so that tests thaw their volumes and stop their servers.
stop_stages() {
    local pid
    [ -z "${!running[*]}" ] || echo "Stopping. '$0 --resume' continues this run." >&2
    for pid in "${!running[@]}"; do kill -INT -- "-$pid" 2>/dev/null || true; done
    for pid in "${!running[@]}"; do
        for _ in {1..50}; do kill -0 -- "-$pid" 2>/dev/null && sleep 0.1 || break; done
        kill -- "-$pid" 2>/dev/null || true
    done
}

# Calls before_stages once the selection is known, and after_stages before the summary.
run_stages() {
    local name selection=() is_dry=false
    is_resuming=false
    for name in "$@"; do
        case $name in
        --list) list_stages; return ;;
        --dry-run) is_dry=true ;;
        --resume) is_resuming=true ;;
        -h | --help) echo "usage: $0 [--list | --resume | [--dry-run] STAGE...]"; list_stages; return ;;
        *) selection+=("$name") ;;
        esac
    done
    if $is_resuming; then
        [ ${#selection[@]} = 0 ] || usage_error "--resume continues the last run, and takes no stages."
        [ -e "$stage_directory/selection" ] || usage_error "There is no run to resume."
        read -ra selection <"$stage_directory/selection"
    fi
    [ ${#selection[@]} -gt 0 ] || read -ra selection <<<"${members[default]:-${stage_names[*]}}"
    for name in "${selection[@]}"; do select_stage "$name"; done
    if $is_dry; then
        for name in "${stage_names[@]}"; do if is_pending "$name"; then echo "$name"; fi; done
        return
    fi
    mkdir -p "${stage_directory%/*}"
    exec 9>"$stage_directory.lock"
    flock -n 9 || usage_error "Another run is in progress in this directory."
    # An install or a build alone leaves the last run of tests for --resume.
    local has_check=false
    for name in "${!outcome[@]}"; do if [ "${kind[$name]}" = check ]; then has_check=true; fi; done
    if $is_resuming; then
        echo "Resuming: ${selection[*]}"
    elif $has_check || ! grep -qs . "$stage_directory/selection"; then
        rm -rf "$stage_directory"
        mkdir -p "$stage_directory"
        echo "${selection[*]}" >"$stage_directory/selection"
    fi

    trap stop_stages EXIT
    before_stages
    # Not in the loop's condition, where `set -e` would have no effect on the stages.
    start_ready_stages
    while [ -n "${!running[*]}" ]; do
        sleep 0.2
        finish_ended_stages
        print_progress
        start_ready_stages
    done
    if $has_check; then after_stages; fi
    print_summary
    if [[ " ${outcome[*]} " == *" FAILED "* ]]; then
        if $has_check; then echo "Failed. '$0 --resume' repeats only what has not passed."; else echo Failed.; fi
        return 1
    fi
    echo "All passed."
}
