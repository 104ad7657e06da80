# Runs the steps of the scripts in this folder, and adds up their results. A failed step does not stop the others.

results="$(mktemp -d)"
trap 'rm -rf "$results"' EXIT
step_limit_seconds=900 # a hung step fails instead of blocking the run
deadline_seconds=$((24 * 3600)) # no step runs beyond this time from the start
selected_steps='' # a regular expression; a step whose name does not match is skipped
max_jobs=2
TIMEFORMAT='%U %S'
export NODE_COMPILE_CACHE="$PWD/node_modules/.cache/milena-tests" # as in test/run.ts

# refuse MESSAGE: ends the script because of a mistake on its command line.
refuse() {
  printf '%s: %s\n' "$0" "$1" >&2
  exit 2
}

# step NAME COMMAND…: prints the command's output when it has ended, so that concurrent steps do not interleave.
step() {
  local name="$1" started=$SECONDS output code wall cpu limit=$((deadline_seconds - SECONDS))
  shift
  [[ $name =~ $selected_steps ]] || return 0
  if ((limit <= 0)); then
    printf 'FAILED step: %s\n    The run had no time left for it.\n' "$name" >>"$results/failed"
    return
  fi
  ((limit < step_limit_seconds)) || limit=$step_limit_seconds
  output="$(mktemp "$results/XXXXXX.log")"
  printf '\n== %s\n' "$name" >"$output"
  # In a subshell, because `time` counts every child that its shell reaps meanwhile. It does not count orphans.
  (time timeout -k 30 "$limit" "$@" </dev/null >>"$output" 2>&1) 2>"$output.cpu"
  code=$?
  wall=$((SECONDS - started))
  cpu="$(awk '{ seconds = $1 + $2 } END { printf "%.0f", seconds }' "$output.cpu")"
  printf '== %s: exit code %s after %s s, with %s s of CPU time\n' "$name" "$code" "$wall" "$cpu" >>"$output"
  printf '%7s %7s %7s  %s\n' "$started" "$wall" "$cpu" "$name" >>"$results/times"
  [ "$code" = 0 ] || printf 'FAILED step: %s\n%s\n' "$name" "$(first_failures "$output")" >>"$results/failed"
  flock "$results" cat "$output"
}

# step_once NAME COMMAND…: skips the step if another job has begun it, so that several jobs can share a list of steps.
step_once() {
  if mkdir "$results/begun ${1//\// }" 2>/dev/null; then step "$@"; fi
}

# first_failures LOG: the lines that the summary repeats, so that the end of the output says what has failed.
first_failures() {
  { grep -E -A4 -m3 '^ *(not ok|FAILED)' "$1" || tail -n 10 "$1"; } | cut -c1-300 | sed 's/^/    /'
}

# queue COMMAND…: starts the command in the background as soon as fewer than `max_jobs` are running.
queue() {
  while [ "$(jobs -rp | wc -l)" -ge "$max_jobs" ]; do sleep 0.2; done
  "$@" &
}

# Installs what the client suites need beyond Node, Go, Java, Maven and Python.
install_clients() {
  local selected_steps=''
  command -v kcat >/dev/null ||
    step 'kcat package' sh -c 'apt-get -qq update && apt-get -qq install -y --no-install-recommends kcat >/dev/null'
  command -v curl >/dev/null ||
    step 'curl package' sh -c 'apt-get -qq update && apt-get -qq install -y --no-install-recommends curl >/dev/null'
  { command -v etcd && command -v etcdctl; } >/dev/null ||
    step 'etcd packages' sh -c 'apt-get -qq update &&
      apt-get -qq install -y --no-install-recommends etcd-server etcd-client >/dev/null'
  command -v ip >/dev/null ||
    step 'iproute2 package' sh -c 'apt-get -qq update &&
      apt-get -qq install -y --no-install-recommends iproute2 >/dev/null'
  { command -v faketime && command -v xz; } >/dev/null ||
    step 'faketime and xz packages' sh -c 'apt-get -qq update &&
      apt-get -qq install -y --no-install-recommends faketime xz-utils >/dev/null'
  [ -x /usr/bin/aws ] ||
    step 'awscli package' sh -c 'apt-get -qq update &&
      apt-get -qq install -y --no-install-recommends awscli >/dev/null'
  command -v chromium >/dev/null ||
    step 'Chromium package' sh -c 'apt-get -qq update &&
      apt-get -qq install -y --no-install-recommends chromium fonts-inter >/dev/null'
  command -v promtool >/dev/null || # unpacked, because installing the package would start a Prometheus server
    step 'promtool' sh -c 'cd "$0" && apt-get -qq update && apt-get -qq download prometheus &&
      dpkg-deb -x prometheus_*.deb prometheus && install prometheus/usr/bin/promtool /usr/local/bin' "$results"
  command -v Burrow >/dev/null || # unpacked for the same reason
    step 'Burrow' sh -c 'cd "$0" && apt-get -qq update && apt-get -qq download burrow &&
      dpkg-deb -x burrow_*.deb burrow && install burrow/usr/bin/Burrow /usr/local/bin' "$results"
  command -v buildah >/dev/null ||
    step 'buildah package' sh -c 'apt-get -qq update && apt-get -qq install -y buildah >/dev/null'
  command -v systemd-analyze >/dev/null ||
    step 'systemd package' sh -c 'apt-get -qq update &&
      apt-get -qq install -y --no-install-recommends systemd >/dev/null'
  step 'Kafka jars' node test/clients/java/install.ts
  step 'etcd of the archives' node scripts/etcd.ts
}

# Installs what .ci/release and .ci/extended need, and builds the archive in $results/release.
install_release_tools() {
  step 'npm packages' node scripts/ensure-installed.mjs
  install_clients
  # test/deploy/compose.ts installs conda-forge's docker-compose with micromamba.
  { command -v podman && command -v crun && command -v iptables && ls /usr/lib/podman/{netavark,aardvark-dns}; } &>/dev/null ||
    step 'Podman packages' sh -c 'apt-get -qq update &&
      apt-get -qq install -y --no-install-recommends podman crun netavark aardvark-dns iptables >/dev/null'
  { command -v debootstrap && command -v systemd-nspawn && command -v ssh; } >/dev/null ||
    step 'packages for servers' sh -c 'apt-get -qq update &&
      apt-get -qq install -y --no-install-recommends debootstrap systemd-container openssh-client >/dev/null'
  command -v prometheus >/dev/null || # unpacked, because installing the package would start a server
    step 'Prometheus package' sh -c 'cd "$0" && apt-get -qq update && apt-get -qq download prometheus &&
      dpkg-deb -x prometheus_*.deb prometheus && install prometheus/usr/bin/prometheus /usr/local/bin' "$results"
  compgen -G '/usr/lib/jvm/java-17-openjdk-*/bin/java' >/dev/null || # for SASL in Kafka 2
    step 'Java 17 package' sh -c 'apt-get -qq update &&
      apt-get -qq install -y --no-install-recommends openjdk-17-jre-headless >/dev/null'
  command -v haproxy >/dev/null || # its default configuration opens no port
    step 'HAProxy package' sh -c 'apt-get -qq update && apt-get -qq install -y --no-install-recommends haproxy >/dev/null'
  # Before the other steps, because it rewrites dist/.
  step 'archive for servers' node scripts/release.ts --only "$(node -p process.arch)" "$results/release"
}

print_times() {
  printf '\n%7s %7s %7s  %s\n' start wall CPU 'step (times in seconds)'
  sort -k2,2nr "$results/times" | awk '{ print; wall += $2; cpu += $3 } END { printf "%15d %7d  all steps\n", wall, cpu }'
}

# summarize [REPORT]: waits for the queue, runs the command REPORT, and prints `N passed, N failed`. Fails if a step or a
# check failed, or if no check ran.
summarize() {
  wait
  local counts='^([a-z0-9 .-]+: )?[0-9]+ passed, [0-9]+ failed'
  printf '\n'
  grep -hE "$counts" "$results"/*.log
  print_times
  [ ! -e "$results/failed" ] || cat "$results/failed"
  "$@"
  printf 'in %s s\n' "$SECONDS"
  grep -hoE "$counts" "$results"/*.log | sed 's/^[^:]*: //' | awk '
    { passed += $1; failed += $3 }
    END { printf "%d passed, %d failed\n", passed, failed; exit failed > 0 || passed == 0 }' &&
    [ ! -e "$results/failed" ]
}
