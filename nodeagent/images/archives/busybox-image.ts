/**
 * Builds an image from the host's busybox binary, so that examples and tests can run without a registry. The
 * image is assembled in memory, because `gantry up` waits for it, and umoci and skopeo would take a second.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { type MemoryEntry, tarOf } from '../../../lib/archive/pack.ts';
import { systemClock } from '../../../lib/clock.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import { runCommand, tryCommand } from '../../command.ts';
import { architecture } from '../../node/machine.ts';
import { pathInImage, sharedLibrariesOf } from '../../shared-libraries.ts';

export interface BusyboxImageOptions {
  /** The path of busybox. If it is dynamically linked, the image gets its libraries too. */
  binary: string;
  /** The path of the OCI archive (a tar file) to write. */
  archive: string;
  name?: string;
}

const emptyDirectories = [
  'home',
  'root',
  'usr/bin',
  'usr/sbin',
  'sbin',
  'var/log',
  'var/run',
  'proc',
  'sys',
  'dev',
];

export async function buildBusyboxImage({
  binary,
  archive,
  name = 'busybox:latest',
}: BusyboxImageOptions): Promise<void> {
  const files = await tarOf(withParents(await rootfsOf(binary)));
  const blobs: MemoryEntry[] = [];
  const addBlob = (type: string, content: Buffer) => {
    const hex = sha256Hex(content);
    blobs.push({ name: `blobs/sha256/${hex}`, content });
    return { mediaType: `application/vnd.oci.image.${type}`, digest: `sha256:${hex}`, size: content.length };
  };
  const created = new Date(systemClock.now()).toISOString();
  const settings = {
    created,
    os: 'linux',
    architecture: architecture(),
    config: { Cmd: ['sh'], Env: ['PATH=/bin:/sbin:/usr/bin:/usr/sbin'] },
    rootfs: { type: 'layers', diff_ids: [`sha256:${sha256Hex(files)}`] },
    history: [{ created }],
  };
  const config = addBlob('config.v1+json', jsonOf(settings));
  const layers = [addBlob('layer.v1.tar+gzip', await promisify(gzip)(files, { level: 1 }))];
  const manifest = addBlob('manifest.v1+json', jsonOf({ schemaVersion: 2, config, layers }));
  const manifests = [{ ...manifest, annotations: { 'org.opencontainers.image.ref.name': name } }];
  const layout = [
    { name: 'oci-layout', content: jsonOf({ imageLayoutVersion: '1.0.0' }) },
    { name: 'index.json', content: jsonOf({ schemaVersion: 2, manifests }) },
  ];
  await writeFile(archive, await tarOf(withParents([...layout, ...blobs])));
}

const jsonOf = (value: object): Buffer => Buffer.from(JSON.stringify(value));
const directory = (name: string, mode = 0o755): MemoryEntry => ({ name, type: 'directory', mode });

async function rootfsOf(binary: string): Promise<MemoryEntry[]> {
  const [libraries, list, content] = await Promise.all([
    sharedLibrariesOf(binary),
    runCommand(binary, ['--list']),
    repairedBusybox(binary),
  ]);
  const program = async (name: string, path: string): Promise<MemoryEntry> => ({
    name,
    mode: 0o755,
    content: await readFile(path),
  });
  // Skip the "busybox" applet: its symlink would replace the binary with a link to itself.
  const applets = list.split('\n').filter((applet) => applet !== '' && applet !== 'busybox');
  return [
    ...['.', ...emptyDirectories].map((name) => directory(name)),
    directory('tmp', 0o1777),
    {
      name: 'etc/passwd',
      content: 'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n',
    },
    { name: 'etc/group', content: 'root:x:0:\nnogroup:x:65534:\n' },
    { name: 'bin/busybox', mode: 0o755, content },
    ...(await Promise.all(libraries.map((library) => program(pathInImage(library).slice(1), library.path)))),
    ...applets.map(
      (applet): MemoryEntry => ({ name: `bin/${applet}`, type: 'symlink', mode: 0o777, linkname: 'busybox' }),
    ),
  ];
}

/**
 * A BusyBox without FEATURE_WGET_TIMEOUT, such as Debian 12's static one, is meant to ignore `wget -T`, but stores the
 * number through a null pointer. Without the `+` that marks a number in its option string, it stores nothing. A wrapper
 * script cannot help, because the shell of that build runs its own applets without searching the PATH.
 */
async function repairedBusybox(binary: string): Promise<Buffer> {
  const [bytes, help] = await Promise.all([readFile(binary), tryCommand(binary, ['wget', '--help'])]);
  const at = bytes.indexOf('Y:U:T:+t:n::\0');
  const lacksTimeout = /-U AGENT\] URL/.test(help.stdout + help.stderr);
  // The additional colon keeps the length, and has no effect.
  if (at >= 0 && lacksTimeout) bytes.write('Y:U:T:t:n:::', at);
  return bytes;
}

/** Puts each entry's directories before it. Without entries, their modes would depend on the reader's umask. */
function withParents(entries: readonly MemoryEntry[]): MemoryEntry[] {
  const byName = new Map<string, MemoryEntry>();
  for (const entry of entries) {
    for (const { index } of entry.name.matchAll(/\//g)) {
      const parent = entry.name.slice(0, index);
      if (!byName.has(parent)) byName.set(parent, directory(parent));
    }
    byName.set(entry.name, entry);
  }
  return [...byName.values()];
}
