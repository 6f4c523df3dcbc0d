import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ClusterRole, ClusterRoleBinding, Node, Task } from '../../api/kinds/resources.ts';
import { eventually } from '../kit/eventually.ts';
import { measuredAgents } from '../kit/measured-agents.ts';
import { type CommandLine, commandLine } from './command-line.ts';

const uids: string[] = [];
let line: CommandLine;
beforeAll(async () => {
  line = await commandLine({ nodeClient: measuredAgents(async () => uids) });
  const { client } = line.cluster;
  const status = {
    addresses: [{ type: 'InternalIP', address: '10.0.0.1' }],
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
    allocatable: { cpu: '1', memory: '128Mi', pods: '10' },
    reclaimable: { cpu: '120m', memory: '40Mi' },
  };
  await client.create(Node, { metadata: { name: 'n1' }, spec: {} });
  await client.patch(Node, { name: 'n1' }, { type: 'merge', body: { status } }, { subresource: 'status' });
  const resources = { requests: { cpu: '200m', memory: '64Mi' }, limits: { memory: '128Mi' } };
  const { metadata } = await client.create(Task, {
    metadata: { namespace: 'default', name: 'web-0-0' },
    spec: { containers: [{ name: 'main', command: ['true'], resources }] },
  });
  const target = { kind: 'Node', name: 'n1' };
  await client.raw('/apis/gantry.dev/v1/namespaces/default/tasks/web-0-0/binding', {
    method: 'POST',
    body: { apiVersion: 'v1', kind: 'Binding', metadata: { name: 'web-0-0' }, target },
  });
  uids.push(metadata.uid ?? '');
});
afterAll(() => line.stop());

describe('top', () => {
  it('shows node usage relative to allocatable resources', async () => {
    expect((await line.gantry('top nodes')).out).toBe(
      [
        'NAME   CPU(cores)   CPU%   MEMORY(bytes)   MEMORY%   RESERVED    FORECAST   RECLAIMED',
        'n1     250m         25%    64Mi            50%       200m,64Mi   80m,24Mi   0m,0Mi\n',
      ].join('\n'),
    );
    expect((await line.gantry('top node n1 --no-headers')).out).toMatch(/^n1 /);
  });

  it('omits reserved resources for a user who cannot list all tasks', async () => {
    const { client } = line.cluster;
    const metadata = { name: 'sees-nodes' };
    const rules = [{ apiGroups: ['', 'metrics.k8s.io'], resources: ['nodes'], verbs: ['get', 'list'] }];
    await client.create(ClusterRole, { metadata, rules });
    await client.create(ClusterRoleBinding, {
      metadata,
      subjects: [{ kind: 'User', name: 'ann' }],
      roleRef: { kind: 'ClusterRole', name: 'sees-nodes' },
    });
    const user = { name: 'ann', groups: ['system:authenticated'] };
    const { out, err } = await line.gantry('top nodes --no-headers', { user });
    expect({ out, err }).toEqual({ out: expect.stringMatching(/^n1 .* 50% +- +- +-\n$/), err: '' });
  });

  it('shows task usage relative to requests and limits', async () => {
    const { out } = await line.gantry('top tasks --sort-by memory');
    expect(out).toMatch(
      /^NAME +CPU\(cores\) +CPU\/REQ +CPU\/LIMIT +MEMORY\(bytes\) +MEMORY\/REQ +MEMORY\/LIMIT\n/,
    );
    expect(out).toMatch(/\nweb-0-0 +100m +50% +- +32Mi +50% +25%\n$/);
    expect((await line.gantry('top tasks --containers -A')).out).toMatch(/\ndefault +web-0-0 +main +100m /);
  });

  it.each([
    ['an order it does not know', 'top nodes --sort-by age', /expected cpu or memory/],
    ['a name and a selector', 'top nodes n1 -l a=b', /not both/],
    ['a node that is not there', 'top nodes none', /not found/],
    ['a selection of nothing', 'top tasks -l a=b', /metrics are not available yet/],
    ['the history of members', 'top nodes --all-clusters --from 1h', /only current usage/],
    ['a name in all members', 'top nodes n1 --all-clusters', /use --cluster without/],
    ['one member and all', 'top tasks --cluster eu --all-clusters', /cannot be combined/],
    ['members of a cluster that has none', 'top nodes --all-clusters', /no member cluster found/],
  ])('rejects %s', async (_what, words, message) => {
    const { code, err } = await line.gantry(words);
    expect(code).not.toBe(0);
    expect(err).toMatch(message);
  });

  it('shows historical usage with --from once samples exist', async () => {
    const { client } = line.cluster;
    const status = { phase: 'Running' };
    const key = { namespace: 'default', name: 'web-0-0' };
    await client.patch(Task, key, { type: 'merge', body: { status } }, { subresource: 'status' });
    await eventually('a minute is measured', async () => {
      await line.cluster.clock.advance(10_000);
      return (await line.gantry('top tasks --from 1h')).code === 0;
    });
    expect((await line.gantry('top tasks --from 1h')).out).toMatch(
      /^NAME +CPU\(least\) .*\nweb-0-0 +100m +100m +100m +█+ +32Mi +32Mi +32Mi +█+\n$/,
    );
    expect((await line.gantry('top node n1 --from 1h --no-headers')).out).toMatch(/^n1 +250m /);
    expect((await line.gantry('top jobs')).err).toContain('no metrics found for any job in that time range');
    expect((await line.gantry('top tasks --from 1h -l a=b')).err).toContain('only be selected by name');
    expect((await line.gantry('top tasks --to 1h')).err).toContain('requires --from');
    // Without a resource type, top shows jobs, and this task belongs to no job.
    expect((await line.gantry('top --from 1h')).err).toContain('no metrics found for any job');
  });

  it('explains why unconfined and simulated nodes have no metrics', async () => {
    const { client } = line.cluster;
    const status = { conditions: [{ type: 'Unconfined', status: 'True' }] };
    await client.patch(Node, { name: 'n1' }, { type: 'merge', body: { status } }, { subresource: 'status' });
    expect((await line.gantry('top tasks -l a=b')).err).toContain('plain processes');
    const metadata = { labels: { 'gantry.dev/simulated': 'true' } };
    await client.patch(Node, { name: 'n1' }, { type: 'merge', body: { metadata } });
    expect((await line.gantry('top tasks -l a=b')).err).toContain('all nodes are simulated');
    const log = client.raw('/apis/gantry.dev/v1/namespaces/default/tasks/web-0-0/log');
    await expect(log).rejects.toThrow('its tasks do not really run');
  });
});
