# shellcheck shell=bash disable=SC2154
# The licence notices of the code that is linked into the binary. Sourced by build.

# The Debian packages with the archives of static-link.cfg, and the console's chart library.
static_packages=(liblz4-dev libzstd-dev libsnappy-dev zlib1g-dev libre2-dev libjansson-dev libevent-dev libstdc++-12-dev
    libpcre2-dev libexpat1-dev libyaml-dev libcsv-dev libprotobuf-dev libjs-chart.js)

print_notice() {  # TITLE FILE...
    printf '\n\n==== %s ====\n\n' "$1"
    cat "${@:2}" || fail "the licence of $1 is missing; reinstall it"
}

print_notices() {
    local package checkout name files copyrights=()
    echo "Needletail $version contains the following software, under the following terms."
    print_notice "The Swift runtime, libdispatch and swift-foundation" \
        "$(swift -print-target-info | python3 -c 'import json, sys; print(json.load(sys.stdin)["paths"]["runtimeResourcePath"])')/../../share/swift/LICENSE.txt"

    [ -d "$top/.build-release/checkouts" ] || fail "the Swift packages are not in .build-release; omit --binary to fetch them"
    for checkout in "$top"/.build-release/checkouts/*; do
        # Only the library's adapters use these.
        case ${checkout##*/} in swift-metrics | swift-service-lifecycle | swift-async-algorithms) continue ;; esac
        mapfile -t files < <(find "$checkout" -maxdepth 1 \( -name 'LICENSE*' -o -name 'NOTICE*' \) | sort)
        ((${#files[@]})) || fail "$checkout has no licence file; add its notice to notices.sh"
        print_notice "${checkout##*/}" "${files[@]}"
    done

    for package in "${static_packages[@]}"; do
        copyrights+=("/usr/share/doc/$package/copyright")
        print_notice "$(dpkg-query -Wf '${Package} ${Version}' "$package")" "${copyrights[-1]}"
    done
    # Debian's notices refer to these files, which other systems lack.
    for name in /usr/share/common-licenses/*; do
        if grep -qE "$name([^-.0-9]|\.?\$|\.[^0-9])" "${copyrights[@]}"; then print_notice "$name" "$name"; fi
    done
}
