# Stand-ins for the programs that recipes call and a test must not: they act on the test's own machines and folders.

sudo() { "$@"; }

# There is no user redraft, so `install -d -o USER -g GROUP DIRECTORY` only creates the directory.
install() { mkdir -p "${@: -1}"; }

# The test starts or stops the node, and answers when that is done.
systemctl() {
  echo "$*" >&"$SERVICE_MANAGER"
  read -r -u "$SERVICE_MANAGER"
}

# Each object store is a folder in $STORES.
aws() { object_store aws "${@:2}"; }
gcloud() { object_store gcloud "${@:2}"; }
rclone() { object_store rclone "$@"; }

object_store() {
  local store=$STORES/$1 verb=$2
  shift 2
  mkdir -p "$store/BUCKET"
  set -- "${@/#*:/$store/}"
  case $verb in
    cp) if [ "$1" = - ]; then cat >"$2"; else cat "$1"; fi ;;
    rcat) cat >"$1" ;;
    rm) rm "$1" ;;
    sync | copy) cp -r "$1/." "$2" ;;
    *) return 1 ;;
  esac
}
