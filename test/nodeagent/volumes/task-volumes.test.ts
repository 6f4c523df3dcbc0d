import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { NodeFacts } from '../../../nodeagent/node/node-facts.ts';
import type { ConfigData, ConfigSource } from '../../../nodeagent/volumes/config-source.ts';
import { TaskVolumes } from '../../../nodeagent/volumes/task-volumes.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

let volumeDirectory = '';
beforeEach(async () => {
  volumeDirectory = await mkdtemp(join(tmpdir(), 'gantry-volumes-'));
});
afterEach(() => rm(volumeDirectory, { recursive: true, force: true }));

const volumes = [{ name: 'config', configMap: { name: 'config', defaultMode: 0o644 } }];
const own = record(task({ spec: { volumes } }));
const mounts = [{ name: 'config', mountPath: '/config', readOnly: true }];

/** Creates the task's volumes as a newly started agent would, with `read` as the source of ConfigMaps. */
function volumesWith(read: () => Promise<ConfigData | undefined>): TaskVolumes {
  const configs: Pick<ConfigSource, 'read'> = { read };
  return new TaskVolumes({ volumeDirectory } as NodeFacts, own, configs);
}
const away = (): Promise<never> =>
  Promise.reject(new ApiError('ServiceUnavailable', 'the API server is down'));

it("a container restarts with its task's existing files even if the new agent cannot reach the API server", async () => {
  await volumesWith(async () => new Map([['key', Buffer.from('value')]])).mount('c-0', mounts);
  const [bound] = await volumesWith(away).mount('c-1', mounts);
  expect(await readFile(join(bound?.source ?? '', 'key'), 'utf8')).toBe('value');
});

it.each([{ configMap: { name: 'conf' } }, { downwardAPI: {} }, { projected: { sources: [] } }])(
  'the volume %j is read-only even if the container asks to write',
  async (source) => {
    const own = record(task({ spec: { volumes: [{ name: 'v', ...source }] as never } }));
    const volumes = new TaskVolumes({ volumeDirectory } as NodeFacts, own, { read: async () => new Map() });
    const [bound] = await volumes.mount('c-0', [{ name: 'v', mountPath: '/a', readOnly: false }]);
    expect(bound).toMatchObject({ readOnly: true, volume: 'projected' });
  },
);

it('a volume of a type that the agent does not know is an error, not an empty directory', async () => {
  const own = record(task({ spec: { volumes: [{ name: 'config', tape: {} }] as never } }));
  const volumes = new TaskVolumes({ volumeDirectory } as NodeFacts, own, { read: away });
  await expect(volumes.mount('c-0', mounts)).rejects.toThrow('does not know its type');
});

it('a container does not start if its files were never fetched', async () => {
  await expect(volumesWith(away).mount('c-0', mounts)).rejects.toThrow('the API server is down');
});

it.each([
  [{ configMap: { name: 'conf', defaultMode: 0o644 } }, 'configmap "conf" has no key "app.cfg"'],
  [{ downwardAPI: { defaultMode: 0o644 } }, 'volume "v" has no file "app.cfg"'],
])('a subPath that is missing from %j is named in the error', async (source, message) => {
  const spec = { volumes: [{ name: 'v', ...source }] };
  const configs = { read: async () => new Map([['app.conf', Buffer.from('x')]]) };
  const node = { volumeDirectory } as NodeFacts;
  const asked = [{ name: 'v', mountPath: '/etc/app.cfg', subPath: 'app.cfg', readOnly: true }];
  const volumes = new TaskVolumes(node, record(task({ spec: spec as never })), configs);
  await expect(volumes.mount('c-0', asked)).rejects.toThrow(message);
});

it('a subPath of a missing optional ConfigMap is an empty directory', async () => {
  const configMap = { name: 'conf', optional: true, defaultMode: 0o644 };
  const own = record(task({ spec: { volumes: [{ name: 'v', configMap }] } }));
  const volumes = new TaskVolumes({ volumeDirectory } as NodeFacts, own, { read: async () => undefined });
  const [bound] = await volumes.mount('c-0', [{ name: 'v', mountPath: '/a', subPath: 'a', readOnly: true }]);
  expect(await readdir(bound?.source ?? '')).toEqual([]);
});

it('a ConfigMap pinned to a revision is requested only once', async () => {
  const annotations = { 'gantry.dev/settings': 'configmap/config@7@2030-01-01T00:00:00Z' };
  const { metadata, ...rest } = own.task;
  const pinned = record({ ...rest, metadata: { ...metadata, annotations } });
  const asked: (string | undefined)[] = [];
  const read: ConfigSource['read'] = async (_kind, _key, asOf) => {
    asked.push(asOf);
    return new Map([['key', Buffer.from('value')]]);
  };
  const volumes = new TaskVolumes({ volumeDirectory } as NodeFacts, pinned, { read });
  for (const cid of ['c-0', 'c-1']) await volumes.mount(cid, mounts);
  expect(asked).toEqual(['7']);
});
