/**
 * The Python program that manages subvolumes through libcephfs. The `ceph` command is itself written in Python, so
 * every node with Ceph has the interpreter and the binding. Its arguments are the file system, a verb, the
 * subvolume's name and the verb's values. It prints its result as JSON.
 *
 * Invariant: the directories and the `.meta` file are those of `ceph fs subvolume`, so that each can manage the
 * subvolumes of the other.
 */
export const subvolumeScript = String.raw`
import cephfs, configparser, json, sys, time, uuid

file_system, verb, name, *values = sys.argv[1:]
base = '/volumes/_nogroup/' + name
trash = '/volumes/_deleting'

def exists(path):
    try:
        fs.stat(path)
        return True
    except cephfs.ObjectNotFound:
        return False

def ensure_directory(path, mode):
    if not exists(path):
        fs.mkdirs(path, mode)

def entries(path):
    with fs.opendir(path) as directory:
        while entry := fs.readdir(directory):
            if entry.d_name not in (b'.', b'..'):
                yield path + b'/' + entry.d_name, entry.is_dir()

def set_attribute(path, attribute, value):
    fs.setxattr(path, attribute, value.encode(), 0)

def data_path():
    file = fs.open(base + '/.meta', 'r')
    meta = configparser.ConfigParser()
    meta.read_string(fs.read(file, 0, 1 << 20).decode())
    fs.close(file)
    return meta['GLOBAL']['path']

def create(size, namespace):
    try:
        path = data_path()
    except (cephfs.ObjectNotFound, KeyError):
        path = base + '/' + str(uuid.uuid5(uuid.NAMESPACE_URL, name))
        ensure_directory(base, 0o755)
        ensure_directory(path, 0o777)
        set_attribute(base, 'ceph.dir.subvolume', '1')
        set_attribute(path, 'ceph.dir.layout.pool_namespace', namespace)
        # The file comes last, because it marks the subvolume as complete.
        file = fs.open(base + '/.meta.new', 'w', 0o640)
        fs.write(file, f'[GLOBAL]\nversion = 2\ntype = subvolume\npath = {path}\nstate = complete\n'.encode(), 0)
        fs.fsync(file, 0)
        fs.close(file)
        fs.rename(base + '/.meta.new', base + '/.meta')
    resize(size)
    return path

def resize(size):
    set_attribute(data_path(), 'ceph.quota.max_bytes', size)

def usage():
    return int(fs.getxattr(data_path(), 'ceph.dir.rbytes'))

def purge(top):
    """Deletes a tree, and yields after each step. Moves directories up, so that any depth is reachable."""
    is_empty = False
    while not is_empty:
        is_empty = True
        for path, is_directory in entries(top):
            is_empty = False
            if not is_directory:
                yield fs.unlink(path)
                continue
            for child, is_nested in entries(path):
                yield fs.rename(child, top + b'/' + uuid.uuid4().hex.encode()) if is_nested else fs.unlink(child)
            yield fs.rmdir(path)
    fs.rmdir(top)

def remove(seconds):
    deadline = time.monotonic() + float(seconds)
    removed = (trash + '/' + name).encode()
    if exists(base):
        # The names of inherited snapshots start with an underscore.
        if any(b'/.snap/_' not in path for path, _ in list(entries(base.encode() + b'/.snap'))):
            sys.exit('the subvolume has snapshots; delete them from ' + base + '/.snap')
        # A remaining mount has no access to the new path, so it cannot redirect the deletion with a link.
        ensure_directory(trash, 0o700)
        fs.rename(base, removed)
    if not exists(removed):
        return True
    for path, is_directory in list(entries(removed)):
        steps = purge(path) if is_directory else [fs.unlink(path)]
        for _ in steps:
            if time.monotonic() > deadline:
                return False
    fs.rmdir(removed)
    return True

try:
    fs = cephfs.LibCephFS(conffile='', conf={'client_permissions': 'false', 'client_mount_timeout': '15'})
    try:
        fs.mount(filesystem_name=file_system)
        result = {'create': create, 'resize': resize, 'usage': usage, 'remove': remove}[verb](*values)
        fs.sync_fs()
    finally:
        fs.shutdown()
except cephfs.Error as error:
    sys.exit(str(error))
print(json.dumps(result))
`;
