/**
 * Frees the space of everything in the registry that no StoredImage lists, by a script in the registry's tasks.
 * The replicas stop one after the other, so pulls go on.
 *
 * Invariant: the list of versions to keep is read after the registry has stopped, and nothing is deleted unless
 * the whole list arrives. The registry starts again when the script ends, however it ends.
 */
import {
  findRegistryProgram,
  garbagePath,
  imageRegistry,
  registryFiles,
  replicaNames,
  revisionPath,
} from '../../api/kinds/images/registry-names.ts';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Namespace, StoredImage, Task } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import { channel } from '../../api/meta/streams/stream-channels.ts';
import type { Client } from '../../client/client.ts';
import type { ChannelSocket } from '../../client/transport/channel-socket.ts';
import { openExec } from '../tasks/open-exec.ts';

export interface CollectionRequest {
  client: Client;
  openStream: (path: string) => Promise<ChannelSocket>;
}

const { data, config, lock, pid } = registryFiles;

const script = `cd ${data}/docker/registry/v2/repositories 2>/dev/null || { echo "freed 0"; exit; }
${findRegistryProgram}
exec 9>${lock}
flock 9
kill -KILL "$(cat ${pid})" || true
echo stopped
keep=${lock}.keep
timeout 60 sed '/^end$/q' >$keep
grep -qx end $keep
before=$(du -sk ${data} | cut -f1)
rm -rf ./*/_uploads
find . -mindepth 5 -maxdepth 5 -path './*/_manifests/revisions/sha256/*' | grep -vxFf $keep | xargs -r rm -r
for repository in ./*; do grep -qF "$repository/" $keep || rm -rf "$repository"; done
if [ -d ../blobs ]; then env -i PATH="$PATH" $registry garbage-collect ${config} >/dev/null; fi
echo "freed $((before - $(du -sk ${data} | cut -f1)))"`;

/**
 * Returns the number of bytes freed on all volumes. A replica that is not running keeps its garbage until a later call.
 * Throws ApiError Forbidden unless the user is an administrator.
 */
export async function collectGarbage(request: CollectionRequest): Promise<number> {
  const { namespace } = imageRegistry;
  const labelSelector = `${jobNameLabel} in (${replicaNames.join(',')})`;
  const { items: tasks } = await request.client.list(Task, { namespace, labelSelector });
  const running = tasks.filter(
    ({ metadata, status }) => status.phase === 'Running' && !metadata.deletionTimestamp,
  );
  if (tasks.length > 0 && running.length === 0)
    throw new ApiError(
      'ServiceUnavailable',
      `the image registry is not running; run 'gantry why job/${tasks[0]!.spec.job} -n ${namespace}'`,
    );
  let freedBytes = 0;
  for (const { metadata } of running) freedBytes += await collectIn(request, metadata.name);
  return freedBytes;
}

async function collectIn({ client, openStream }: CollectionRequest, task: string): Promise<number> {
  const { namespace } = imageRegistry;
  const socket = await openExec(
    { openStream, namespace },
    { task, container: undefined },
    { command: ['sh', '-euc', script], stdin: true, stdout: true, stderr: true, tty: false },
  );
  let [output, errors] = ['', ''];
  try {
    for await (const { channel: number, payload } of socket.frames()) {
      const text = Buffer.from(payload).toString();
      if (number === channel.stderr) errors = (errors + text).slice(-500);
      if (number !== channel.stdout || text === '') continue;
      output += text;
      if (output === 'stopped\n')
        for (const line of [...(await manifestsToKeep(client)), 'end'])
          await socket.send(channel.stdin, Buffer.from(`${line}\n`));
    }
  } finally {
    socket.close();
  }
  const [, kibibytes] = /^freed (-?\d+)$/m.exec(output) ?? [];
  if (kibibytes !== undefined) return Math.max(0, Number(kibibytes)) * 1024;
  throw new ApiError(
    'ServiceUnavailable',
    `garbage collection in the image registry failed: ${errors.trim() || 'it was interrupted'}`,
  );
}

/**
 * Frees the space of one namespace while the registry runs, and returns the number of bytes freed. Returns
 * undefined if the namespace has no quota for images, or the user may not delete its images.
 */
export async function collectNamespaceGarbage(
  client: Client,
  namespace: string,
): Promise<number | undefined> {
  // A server of an earlier release does not have the route.
  const result = await client
    .raw(garbagePath(namespace), { method: 'DELETE' })
    .catch(undefinedIf('Forbidden', 'NotFound'));
  return (result as { freedBytes?: number } | undefined)?.freedBytes;
}

async function manifestsToKeep(client: Client): Promise<string[]> {
  const { items: images } = await client.list(StoredImage);
  const { items: namespaces } = await client.list(Namespace);
  const uids = new Map(namespaces.map(({ metadata }) => [metadata.name, metadata.uid]));
  return images.flatMap(({ metadata: { namespace = '', name }, versions }) =>
    versions.map(({ digest }) => revisionPath(uids.get(namespace) ?? '', name, digest)),
  );
}
