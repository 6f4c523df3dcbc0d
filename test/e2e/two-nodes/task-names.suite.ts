/** Tests the task DNS names of a Deployment, which nodes look up on demand. */
import { execa } from 'execa';
import { expect, it } from 'vitest';
import type { EndpointSlice, Task } from '../../../api/kinds/resources.ts';
import { signal } from '../../../cluster/host/process-identity.ts';
import { namespacePath } from '../../../cluster/local/network.ts';
import { readCachedState } from '../../../lib/state-file.ts';
import type { SavedName } from '../../../nodeagent/dns/name-cache.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { manifest, scriptTemplate, TestNamespace } from '../features/test-namespace.ts';
import type { LocalCluster } from '../local-cluster.ts';

export function taskNamesSuite(cluster: LocalCluster, namespace: string): void {
  const own = new TestNamespace(cluster, namespace);
  const web = `web.${namespace}.task.cluster.local`;

  async function rollOut(version: number): Promise<Task[]> {
    const labels = { app: 'web' };
    const ports = [{ name: 'http', containerPort: 8080 }];
    const template = { metadata: { labels }, ...scriptTemplate(`exec sleep ${version}d`, { ports }) };
    await own.apply(
      manifest('apps/v1', 'Deployment', 'web', {
        spec: { replicas: 2, selector: { matchLabels: labels }, template },
      }),
    );
    await own.output('rollout', 'status', 'deployment/web');
    return eventually('only the new Pods exist', async () => {
      const tasks = await own.list<Task>('tasks');
      return tasks.length === 2 && tasks;
    });
  }

  it("resolves the names of a Deployment's Pods without any EndpointSlice, also after a rollout", async () => {
    for (const version of [1, 2]) {
      const [first, second] = await rollOut(version);
      const ask = async (type: string, name: string): Promise<string> =>
        (await cluster.succeed('exec', first!.metadata.name, '--', 'nslookup', `-type=${type}`, name)).stdout;
      const [name, address] = [`${second!.spec.index}.${web}`, second!.status.addresses![0]!];
      await eventuallyPasses(async () => {
        expect(await ask('a', name)).toContain(address);
        expect(await ask('srv', `_http._tcp.${web}`)).toContain(`8080 ${name}`);
        expect(await ask('ptr', `${address.split('.').reverse().join('.')}.in-addr.arpa`)).toContain(name);
      });
      expect(await own.list<EndpointSlice>('endpointslices')).toEqual([]);
    }
  });

  it('resolves names in use after the agent restarts during an outage', { tags: ['release'] }, async () => {
    const addresses = (await own.list<Task>('tasks'))
      .map(({ status }) => status.addresses?.[0])
      .sort()
      .join();
    const { name: node, address, networkNamespace = '' } = cluster.record.nodes[0]!;
    const ask = async (name: string): Promise<string> => {
      const script = `dns.setServers(['${address}']); dns.resolve4('${name}', (error, all) => console.log(error?.code ?? all.sort().join()))`;
      return (
        await execa('nsenter', [`--net=${namespacePath(networkNamespace)}`, process.execPath, '-e', script])
      ).stdout;
    };
    const send = (part: string, name: NodeJS.Signals): void => {
      const running = cluster.parts.parts[part];
      if (running) signal(running, name);
    };
    await eventuallyPasses(async () => expect(await ask(web)).toBe(addresses));
    await eventually('the agent has saved the current addresses', async () => {
      const { stdout: file } = await execa(
        'find',
        [cluster.directory, '-path', `*${node}/*`, '-name', 'task-names.json'],
        { reject: false },
      );
      const saved = await readCachedState<{ names: SavedName[] }>(file);
      const text = JSON.stringify(saved?.names.find(({ key }) => key === `job/${namespace}/web`) ?? {});
      return addresses.split(',').every((each) => text.includes(`"${each}"`));
    });
    // The supervisor replaces a frozen API server.
    const freezing = setInterval(() => send('apiserver', 'SIGSTOP'), 100);
    try {
      send('apiserver', 'SIGSTOP');
      send(`node-${node}`, 'SIGKILL');
      await eventuallyPasses(async () => expect(await ask(web)).toBe(addresses));
      expect(await ask(`other-${web}`)).toBe('ESERVFAIL');
    } finally {
      clearInterval(freezing);
      send('apiserver', 'SIGCONT');
    }
    await eventuallyPasses(async () => expect(await ask(`other-${web}`)).toBe('ENOTFOUND'));
  });
}
