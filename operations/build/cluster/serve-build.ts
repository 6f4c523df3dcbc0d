/**
 * The builder's side of a build in the cluster: reads the order, and runs the same build as on a user's machine.
 *
 * Invariant: the cache's volume gets no file with a secret, even if the task is killed.
 */
import { mkdir, readFile, stat, symlink, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { execa } from 'execa';
import { ApiError } from '../../../api/meta/api-error.ts';
import { inClusterConfig } from '../../../client/access/in-cluster-config.ts';
import { connect } from '../../../client/http-client.ts';
import { systemClock } from '../../../lib/clock.ts';
import { ownEngines } from '../../../lib/engines.ts';
import { messageOf, undefinedIfCode } from '../../../lib/errors.ts';
import {
  baseImageSocket,
  caDirectory,
  privateCasFile,
  proxyProblemVariable,
} from '../../../nodeagent/builds/builder-inputs.ts';
import { buildAndPush } from '../build-image.ts';
import type { BuiltImage } from '../build-request.ts';
import { type BuildTools, buildah, engineVariables } from '../build-tools.ts';
import {
  type BuildOrder,
  type BuildReport,
  cachePath,
  protocolVersion,
  readFrames,
} from './builder-protocol.ts';
import { IdLimit } from './id-limit.ts';
import { nodeImages } from './node-images.ts';
import { runtimeScript } from './run-cas.ts';

export interface BuilderProcess {
  input: AsyncIterable<Buffer>;
  env: BuildTools['env'];
  report(message: BuildReport): void;
  stop: AbortController;
}

/** How long the builder waits for a client, which may have been killed after it created the task. */
const orderTimeoutMs = 120_000;
/** A file system in memory, which only this container has. */
const secretDirectory = '/dev/shm';
/** This is not a volume, because runc 1.1 cannot mount a secret from one: it would have to clear the flag nosuid. */
const scratch = '/scratch';

/** Throws ApiError, or the reason of `stop`. */
export async function serveBuild({ input, env, report, stop }: BuilderProcess): Promise<BuiltImage> {
  const { signal } = stop;
  const frames = readFrames(input);
  const stopped = new Promise<never>((_, reject) =>
    signal.addEventListener('abort', () => reject(signal.reason)),
  );
  const disconnect = (): void => stop.abort(new Error('the client has disconnected'));
  /** The next frame is always being read, so that the end of the input stops the build at any time. */
  const readAhead = () => frames.next().then(({ value }) => value ?? void disconnect(), disconnect);
  let ahead = readAhead();
  const nextFrame = async (): Promise<Buffer> => {
    const frame = await Promise.race([ahead, stopped]);
    if (!frame) throw signal.reason;
    ahead = readAhead();
    return frame;
  };
  const timer = systemClock.after(orderTimeoutMs, disconnect);
  const order = JSON.parse((await nextFrame()).toString()) as BuildOrder;
  timer.cancel();
  if (order.version !== protocolVersion)
    throw new ApiError(
      'BadRequest',
      "the node runs another release of Gantry; use the cluster's release to build",
    );
  const config = await inClusterConfig();
  if (!config) throw new ApiError('BadRequest', "the builder's task has no service account token");
  const runner = {
    cacheDirectory: await prepareDirectories(),
    env: await prepareBuildah(order, env),
    signal,
  };
  const secrets = order.secrets.map(({ id }, index) => ({
    id,
    file: join(secretDirectory, `secret-${index}`),
  }));
  for (const [index, { file }] of secrets.entries())
    await writeFile(file, order.secrets[index]!.base64, { encoding: 'base64', mode: 0o600 });
  const ids = new IdLimit();
  const request = {
    ...order.settings,
    ...runner,
    builder: 'cluster' as const,
    client: connect(config),
    config,
    namespace: config.namespace,
    secrets,
    withNodeImage: nodeImages(baseImageSocket, signal),
    onOutput(line: string): void {
      ids.note(line);
      report({ type: 'output', line });
    },
    receiveContext(sources: readonly string[], directory: string): Promise<void> {
      report({ type: 'sources', sources });
      return unpack(nextFrame, directory);
    },
  };
  if (env[proxyProblemVariable]) request.onOutput(`Warning: ${env[proxyProblemVariable]}`);
  try {
    return await buildAndPush(request, { dockerfile: order.dockerfile, ignoreRules: [] });
  } catch (error) {
    throw ids.explain(error);
  } finally {
    // An interrupted buildah leaves its containers, whose layers would stay in the cache.
    if (signal.aborted)
      await buildah(
        { ...runner, signal: new AbortController().signal },
        { args: ['rm', '--all'], failure: '' },
      ).catch(() => {});
  }
}

/** Returns a cache directory in the container's own file system, whose lasting parts are links into the namespace's volume. */
async function prepareDirectories(): Promise<string> {
  const links = {
    storage: 'storage',
    'tmp/generations': 'generations',
    'tmp/builds': 'builds',
    // The name of the directory of cache mounts depends on the version of buildah.
    'tmp/buildah-cache': 'mounts',
    'tmp/buildah-cache-0': 'mounts',
    // Without these records of the registry's layers, each push would compress and upload all layers again.
    '/var/lib/containers/cache': 'blob-info',
    '/root/.local/share/containers/cache': 'blob-info',
  };
  await mkdir(join(scratch, 'containers'), { recursive: true });
  for (const [path, target] of Object.entries(links)) {
    await mkdir(join(cachePath, target), { recursive: true });
    const link = resolve(scratch, path);
    await mkdir(dirname(link), { recursive: true });
    await symlink(join(cachePath, target), link);
  }
  // buildah copies secrets into the directory of its containers. This link leads each task to a directory of its own.
  await symlink(join(scratch, 'containers'), join(cachePath, 'storage/overlay-containers')).catch(
    undefinedIfCode('EEXIST'),
  );
  return scratch;
}

/** Writes the files that a container without an image lacks, and returns the environment for buildah. */
async function prepareBuildah({ auths }: BuildOrder, env: BuildTools['env']): Promise<BuildTools['env']> {
  const authFile = join(secretDirectory, 'auth.json');
  await writeFile(authFile, JSON.stringify({ auths }), { mode: 0o600 });
  await mkdir('/etc/containers', { recursive: true });
  await writeFile('/etc/containers/policy.json', '{"default": [{"type": "insecureAcceptAnything"}]}');
  const engines = engineVariables(ownEngines, env, { isRoot: false });
  return {
    ...env,
    ...engines,
    ...(await runtimeWithCas(engines['BUILDAH_RUNTIME'] ?? 'runc')),
    HOME: '/root',
    STORAGE_DRIVER: 'overlay',
    // Unlike chroot, a container keeps RUN from the builder's processes, and so from its token.
    BUILDAH_ISOLATION: 'rootless',
    REGISTRY_AUTH_FILE: authFile,
  };
}

/** Returns the variable that makes RUN trust the node's private CAs, if the node has any. */
async function runtimeWithCas(runtime: string): Promise<BuildTools['env']> {
  // In a checkout, an agent of an earlier build may start this builder, and provides no such file.
  const file = await stat(join(caDirectory, privateCasFile)).catch(undefinedIfCode('ENOENT'));
  if (!file?.size) return {};
  const script = join(scratch, 'runc');
  // process.execPath is not enough, because the node may start Node.js through its dynamic loader.
  const words = (await readFile('/proc/self/cmdline', 'utf8')).split('\0');
  const main = words.findIndex((word) => word.endsWith('/main.js'));
  const editor = [...words.slice(0, main), join(dirname(words[main]!), 'run-cas.js')];
  await writeFile(script, runtimeScript(runtime, editor), { mode: 0o755 });
  return { BUILDAH_RUNTIME: script };
}

async function unpack(nextFrame: () => Promise<Buffer>, directory: string): Promise<void> {
  async function* archive(): AsyncGenerator<Buffer> {
    for (let frame = await nextFrame(); frame.length > 0; frame = await nextFrame()) yield frame;
  }
  await mkdir(directory);
  const tar = execa('tar', ['-xp', '--no-same-owner', '--warning=no-timestamp', '-C', directory], {
    reject: false,
  });
  const [{ failed, stderr, shortMessage }, error] = await Promise.all([
    tar,
    pipeline(archive, createGunzip(), tar.stdin).catch(messageOf),
  ]);
  if (failed || error)
    throw new ApiError('BadRequest', `cannot unpack the build context: ${stderr || error || shortMessage}`);
}
