import { describe, expect, it } from 'vitest';
import { taskReferences } from '../../../api/kinds/tasks/task-references.ts';
import type { Volume } from '../../../api/kinds/tasks/task-volumes.ts';
import { validateVolumes } from '../../../api/kinds/tasks/task-volumes.ts';
import type { Client } from '../../../client/client.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import type { NodeFacts } from '../../../nodeagent/node/node-facts.ts';
import { TaskCertificates } from '../../../nodeagent/volumes/task-certificates.ts';
import { type FileVolume, holdsSecrets, volumeFiles } from '../../../nodeagent/volumes/volume-files.ts';
import { container, record, task } from '../../kit/nodeagent-objects.ts';

const apiAccess = { token: async (_of: unknown, { audience = 'api' }) => `token for ${audience}` };
const certificates = new TaskCertificates({
  client: {} as Client,
  clock: new VirtualClock(0),
  services: () => [],
});
const node = {
  name: 'n1',
  address: '10.0.0.1',
  memoryBytes: 4 * 1024 ** 3,
  apiAccess,
  certificates,
} as unknown as NodeFacts;
const resources = { requests: { cpu: '250m' }, limits: { memory: '64Mi' } };
const of = record(
  task({
    metadata: { labels: { b: 'two', a: 'one "quoted"' } },
    spec: { containers: [container({ resources })] },
  }),
);

async function files(content: object): Promise<Record<string, string>> {
  const written = await volumeFiles({ name: 'v', ...content } as FileVolume, {
    node,
    record: of,
    config: async (kind, name, optional) => {
      if (name === 'gone' && !optional) throw new Error(`${kind} "gone" not found`);
      return new Map(name === 'gone' ? [] : [['key', Buffer.from(`${kind} of ${name}`)]]);
    },
  });
  return Object.fromEntries(
    written.map(({ path, mode, content }) => [`${path} ${mode.toString(8)}`, `${content}`]),
  );
}

const downward = (items: object[]): FileVolume =>
  ({ name: 'v', sources: [{ downwardAPI: { items } }], defaultMode: 0o644 }) as FileVolume;

describe('downward API files', () => {
  it("contain fields, maps in the kubelet's format, and resources scaled by their divisor", async () => {
    const item = (path: string, from: object): object => ({ path, ...from });
    const resource = (resource: string, divisor?: string): object => ({
      resourceFieldRef: { containerName: 'main', resource, ...(divisor ? { divisor } : {}) },
    });
    const items = [
      item('name', { fieldRef: { fieldPath: 'metadata.name' }, mode: 0o600 }),
      item('labels', { fieldRef: { fieldPath: 'metadata.labels' } }),
      item('b', { fieldRef: { fieldPath: "metadata.labels['b']" } }),
      item('cores', resource('requests.cpu')),
      item('millis', resource('requests.cpu', '1m')),
      item('megabytes', resource('limits.memory', '1Mi')),
      item('unlimited', resource('limits.ephemeral-storage')),
    ];
    expect(await files(downward(items))).toEqual({
      'name 600': 'web-0-0',
      'labels 644': 'a="one \\"quoted\\""\nb="two"',
      'b 644': 'two',
      'cores 644': '1',
      'millis 644': '250',
      'megabytes 644': '64',
      'unlimited 644': '0',
    });
  });

  it('contain the service account, and the IP of a task with its own network', async () => {
    const fields = ['spec.serviceAccountName', 'status.hostIP', 'status.podIP', 'metadata.uid'];
    const items = fields.map((fieldPath) => ({ path: fieldPath, fieldRef: { fieldPath } }));
    const own = { ...record(task({ spec: { serviceAccountName: 'robot' } })), address: '10.88.0.2' };
    const volume = { name: 'v', downwardAPI: { items, defaultMode: 0o644 } } as Volume;
    const written = await volumeFiles(downward(items), { node, record: own, config: async () => new Map() });
    expect(written.map(({ content }) => `${content}`)).toEqual(['robot', '10.0.0.1', '10.88.0.2', own.uid]);
    expect(validateVolumes([volume], 'spec.volumes')).toEqual([]);
  });

  it("use the node's capacity for an unset limit", async () => {
    const bare = record(task());
    const items = [
      {
        path: 'memory',
        resourceFieldRef: { containerName: 'main', resource: 'limits.memory', divisor: '1Gi' },
      },
    ];
    const [file] = await volumeFiles(downward(items), { node, record: bare, config: async () => new Map() });
    expect(`${file?.content}`).toBe('4');
  });
});

describe('a projected volume', () => {
  const content = (...sources: object[]): FileVolume => ({ name: 'v', sources, defaultMode: 0o444 });
  const projected = (...sources: object[]): object => ({ projected: { sources, defaultMode: 0o444 } });

  it('has the files of all its sources; the last one at a path wins', async () => {
    const volume = content(
      { configMap: { name: 'c' } },
      { secret: { name: 's', items: [{ key: 'key', path: 'deep/er', mode: 0o400 }] } },
      { downwardAPI: { items: [{ path: 'key', fieldRef: { fieldPath: 'spec.nodeName' } }] } },
    );
    expect(await files(volume)).toEqual({ 'key 444': 'n1', 'deep/er 400': 'secret of s' });
    expect(holdsSecrets(volume)).toBe(true);
  });

  it('contains service account tokens, and is kept in memory', async () => {
    const volume = content(
      { serviceAccountToken: { path: 'token', expirationSeconds: 600 } },
      { serviceAccountToken: { path: 'vault', audience: 'vault', expirationSeconds: 600 } },
    );
    expect(await files(volume)).toEqual({ 'token 444': 'token for api', 'vault 444': 'token for vault' });
    expect(holdsSecrets(volume)).toBe(true);
  });

  it('fails on a missing source unless it is optional', async () => {
    await expect(files(content({ configMap: { name: 'gone' } }))).rejects.toThrow('not found');
    expect(await files(content({ configMap: { name: 'gone', optional: true } }))).toEqual({});
    const bundle = { signerName: 'example.com/x', path: 'ca.crt' };
    await expect(files(content({ clusterTrustBundle: bundle }))).rejects.toThrow(
      'unknown clusterTrustBundle signerName',
    );
    expect(await files(content({ clusterTrustBundle: { ...bundle, optional: true } }))).toEqual({});
  });

  it('references exactly the ConfigMaps and Secrets of its sources', () => {
    const volumes = [{ name: 'v', ...projected({ configMap: { name: 'c' } }, { secret: { name: 's' } }) }];
    const { configMaps, secrets } = taskReferences({ containers: [], volumes: volumes as Volume[] });
    expect([[...configMaps], [...secrets]]).toEqual([['c'], ['s']]);
  });

  it.each([
    ['a source of two kinds', projected({ configMap: { name: 'c' }, secret: { name: 's' } }), 'sources[0]'],
    [
      'a path that climbs',
      projected({ downwardAPI: { items: [{ path: '../x', fieldRef: { fieldPath: 'metadata.name' } }] } }),
      'items[0].path',
    ],
    [
      'an unknown field',
      { downwardAPI: { items: [{ path: 'x', fieldRef: { fieldPath: 'spec.x' } }] } },
      'fieldPath',
    ],
    ['a file without a source', { downwardAPI: { items: [{ path: 'x' }] } }, 'items[0]'],
    [
      'a resource of no container',
      { downwardAPI: { items: [{ path: 'x', resourceFieldRef: { resource: 'limits.cpu' } }] } },
      'containerName',
    ],
  ])('with %s is rejected', (_case, volume, field) => {
    const causes = validateVolumes([{ name: 'v', ...volume } as Volume], 'spec.volumes');
    expect(causes.map((cause) => cause.field)).toEqual([expect.stringContaining(field)]);
  });
});

it('a volume that repeats a large source is refused before all of it is read', async () => {
  let reads = 0;
  const config = async () => new Map([[`key-${reads++}`, Buffer.alloc(1024 * 1024)]]);
  const sources = Array.from({ length: 1000 }, () => ({ configMap: { name: 'large' } }));
  const volume = { name: 'v', sources, defaultMode: 0o644 };
  await expect(volumeFiles(volume, { node, record: of, config })).rejects.toThrow(
    'volume "v" has more than 50000 files or 32 MiB',
  );
  expect(reads).toBe(33);
});
