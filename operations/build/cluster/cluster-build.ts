/** The client's side of a build in the cluster (design 0080). It needs neither Linux nor any program. */
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { StringDecoder } from 'node:string_decoder';
import { createGzip } from 'node:zlib';
import { Secret, Task } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { ApiError, hasReason, undefinedIf } from '../../../api/meta/api-error.ts';
import { channel, chunkBytes } from '../../../api/meta/streams/stream-channels.ts';
import { attachQuery } from '../../../api/meta/streams/stream-requests.ts';
import { objectPath } from '../../../client/resource-path.ts';
import type { ChannelSocket } from '../../../client/transport/channel-socket.ts';
import { openStream } from '../../../client/transport/open-stream.ts';
import { packEntries } from '../../../lib/archive/pack.ts';
import { systemClock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { tryParseJson } from '../../../lib/json.ts';
import { waitForObject } from '../../objects/object-wait.ts';
import type { BuildFiles } from '../build-files.ts';
import type { BuildRequest, BuiltImage } from '../build-request.ts';
import { listContext } from '../context-files.ts';
import { type BuildOrder, type BuildReport, frameOf, protocolVersion } from './builder-protocol.ts';
import { builderContainer, builderFailure, withBuilder } from './builder-task.ts';

/** How long the client waits for the status of a task whose stream has ended without a result. */
const statusTimeoutMs = 10_000;

/** Throws ApiError, or the reason of the request's signal. */
export function buildInCluster(request: BuildRequest, files: BuildFiles): Promise<BuiltImage> {
  const { config, signal, onOutput } = request;
  return withBuilder(request, async (task) => {
    onOutput(`Building in task ${task.metadata.name} on node ${task.spec.nodeName}`);
    const order = await orderOf(request, files, task);
    const query = attachQuery({ stdin: true, stdout: true, stderr: true, tty: false });
    query.set('container', builderContainer);
    const stream = await openStream(config, `${objectPath(Task, task.metadata, 'attach')}?${query}`, {
      signal,
    });
    try {
      await send(stream, Buffer.from(JSON.stringify(order)));
      for await (const report of readReports(stream)) {
        if (report.type === 'built') return report.image;
        if (report.type === 'failed') throw ApiError.fromStatus(report.status, 500);
        if (report.type === 'output') onOutput(report.line);
        else await sendContext(stream, request, { ...files, sources: report.sources });
      }
    } finally {
      stream.close();
    }
    signal.throwIfAborted();
    throw await whyStreamEnded(request, task);
  });
}

async function orderOf(request: BuildRequest, { dockerfile }: BuildFiles, task: Task): Promise<BuildOrder> {
  const { tags, buildArgs, labels, target, platform, network, noCache, pull, secrets = [], env } = request;
  const values = secrets.map(async (secret) => {
    const bytes = 'file' in secret ? await readFile(secret.file) : Buffer.from(env[secret.env] ?? '');
    return { id: secret.id, base64: bytes.toString('base64') };
  });
  const context = resolve(request.context);
  return {
    version: protocolVersion,
    dockerfile,
    settings: { context, tags, buildArgs, labels, target, platform, network, noCache, pull },
    secrets: await Promise.all(values),
    auths: await registryLogins(request, task),
  };
}

/** Returns the logins in the task's pull secrets, which the API server copies from the default service account. */
async function registryLogins(
  { client, namespace, signal, onOutput }: BuildRequest,
  { spec }: Task,
): Promise<BuildOrder['auths']> {
  const logins: BuildOrder['auths'] = {};
  for (const { name } of (spec.imagePullSecrets ?? []).toReversed()) {
    const secret = await client
      .get(Secret, { namespace, name }, { signal })
      .catch(undefinedIf('NotFound', 'Forbidden'));
    const file = Buffer.from(secret?.data?.['.dockerconfigjson'] ?? '', 'base64');
    const auths = tryParseJson<{ auths?: Record<string, Record<string, string>> }>(file)?.auths;
    if (!auths) onOutput(`Warning: cannot read the registry logins in the Secret ${name}`);
    for (const [host, { auth, username, password }] of Object.entries(auths ?? {}))
      logins[host] = { auth: auth ?? Buffer.from(`${username}:${password}`).toString('base64') };
  }
  return logins;
}

async function send(stream: ChannelSocket, payload: Buffer): Promise<void> {
  const frame = frameOf(payload);
  for (let at = 0; at < frame.length; at += chunkBytes)
    await stream.send(channel.stdin, frame.subarray(at, at + chunkBytes));
}

/** Ends when the stream does. A line that is no report, such as that of a crash, counts as output. */
async function* readReports(stream: ChannelSocket): AsyncGenerator<BuildReport> {
  const [stdout, stderr] = [0, 1].map(() => ({ decoder: new StringDecoder(), rest: '' }));
  try {
    for await (const { channel: number, payload } of stream.frames()) {
      if (number === channel.status) return;
      const source = number === channel.stdout ? stdout : number === channel.stderr ? stderr : undefined;
      if (!source) continue;
      const lines = (source.rest + source.decoder.write(payload)).split('\n');
      source.rest = lines.pop()!;
      for (const line of lines)
        yield (source === stdout && tryParseJson<BuildReport>(line)) || { type: 'output', line };
    }
  } catch (error) {
    if (!hasReason(error, 'ServiceUnavailable')) throw error;
  }
}

async function sendContext(
  stream: ChannelSocket,
  { context, cacheDirectory, signal }: BuildRequest,
  { ignoreRules: rules, sources }: BuildFiles & { sources: readonly string[] },
): Promise<void> {
  try {
    const directory = resolve(context);
    const files = await listContext({ context: directory, rules, sources, cacheDirectory, signal });
    const archive = Readable.from(
      packEntries(
        directory,
        files.map(({ path }) => path),
      ),
    );
    await pipeline(
      archive,
      createGzip({ level: 1, chunkSize: chunkBytes }),
      async (chunks: AsyncIterable<Buffer>) => {
        for await (const chunk of chunks) {
          // The builder's last report or its status says why it is gone.
          if (stream.gone.aborted) return;
          await send(stream, chunk);
        }
      },
    );
    await send(stream, Buffer.alloc(0));
  } catch (error) {
    signal.throwIfAborted();
    if (!stream.gone.aborted)
      throw new ApiError('BadRequest', `cannot read the build context: ${messageOf(error)}`);
  }
}

async function whyStreamEnded({ client, signal }: BuildRequest, { metadata }: Task): Promise<ApiError> {
  const hasEnded = (task: Task | undefined): boolean => !task || isTerminal(task.status.phase);
  const options = { clock: systemClock, signal, timeoutMs: statusTimeoutMs };
  return waitForObject(client, { resource: Task, key: metadata }, hasEnded, options).then(
    builderFailure,
    () =>
      new ApiError(
        'ServiceUnavailable',
        `the connection to the build's task ${metadata.name} was lost; build again`,
      ),
  );
}
