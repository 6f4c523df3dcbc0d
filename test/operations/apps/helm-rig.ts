/** A deployer rig whose API server the real Helm can reach. It finishes `batch/v1` Jobs, and lists those that ran. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { execa } from 'execa';
import { BatchJob } from '../../../api/kinds/resources.ts';
import { adminUser, InProcessTransport } from '../../../cluster/testing/test-cluster.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { pathOf } from '../../kit/program-root.ts';
import { accountOf, deployerRig } from './deployer-rig.ts';

export type HelmRig = Awaited<ReturnType<typeof helmRig>>;

export const chartFile = { 'chart/Chart.yaml': { apiVersion: 'v2', name: 'shop', version: '1.0.0' } };

/** The tag of the image decides: `bad` fails, `slow` stays under way until its name is in `released`. */
export const batchJob = (name: string, tag: string, annotations: object = {}) => ({
  apiVersion: 'batch/v1',
  kind: 'Job',
  metadata: { name, annotations },
  spec: {
    template: { spec: { restartPolicy: 'Never', containers: [{ name: 'main', image: `shop:${tag}` }] } },
  },
});

export async function helmRig() {
  const rig = await deployerRig();
  const { client, cluster } = rig;
  const stopped = new AbortController();
  const runs: string[] = [];
  const released = new Set<string>();
  /** Called before each request of Helm. Returning true kills Helm. */
  const front: { intercept?: ((method: string, path: string) => boolean) | undefined } = {};

  const home = rig.server.directory;
  const [bin, pidFile] = [join(home, 'bin'), join(home, 'helm.pid')];
  await mkdir(bin);
  const wrapper = `#!/bin/sh\necho $$ > ${pidFile}\nexec ${await pathOf('helm')} "$@"\n`;
  await writeFile(join(bin, 'helm'), wrapper, { mode: 0o755 });
  const killHelm = (): void => {
    const pid = Number(readFileSync(pidFile, 'utf8'));
    if (pid > 0) tryOrUndefined(() => process.kill(pid, 'SIGKILL'));
  };

  // The first part of the path names the user: `admin`, or the namespace of a deployer.
  const server = createServer(async (request, response) => {
    const [, user = '', path = ''] = /^\/([^/]+)(.*)/.exec(request.url ?? '') ?? [];
    const { method = 'GET', headers } = request;
    if (front.intercept?.(method, path)) return void killHelm();
    const gone = new AbortController();
    // The API server delivers events on its virtual clock.
    const ticks = setInterval(() => void rig.clock.advance(50), 50);
    response.on('close', () => {
      gone.abort();
      clearInterval(ticks);
    });
    const transport = new InProcessTransport(cluster.server, user === 'admin' ? adminUser : accountOf(user));
    try {
      const body = Buffer.concat(await request.toArray());
      const answer = await transport.stream({ method, path, headers, body, signal: gone.signal } as never);
      response.writeHead(answer.status, answer.headers).flushHeaders();
      for await (const chunk of answer.chunks) response.write(chunk);
      response.end();
    } catch {
      response.destroy();
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const kubeconfig = async (user: string): Promise<string> => {
    const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${user}`;
    const config = {
      clusters: [{ name: 'test', cluster: { server: address } }],
      contexts: [{ name: 'test', context: { cluster: 'test' } }],
      'current-context': 'test',
    };
    await writeFile(join(home, user), JSON.stringify(config), { mode: 0o600 });
    return join(home, user);
  };
  Object.assign(rig.env, {
    PATH: `${bin}:${rig.env.PATH}`,
    HOME: home,
    KUBECONFIG: await kubeconfig('default'),
    HELM_QPS: '1000',
  });
  const adminEnv = { ...rig.env, KUBECONFIG: await kubeconfig('admin') };

  const finishJob = async ({ metadata, spec, status }: BatchJob): Promise<void> => {
    const tag = spec.template.spec.containers[0]?.image?.split(':')[1];
    if (status?.conditions?.length || (tag === 'slow' && !released.has(metadata.name))) return;
    const time = new Date(rig.clock.now()).toISOString().replace(/\.\d+/, '');
    const types = tag === 'bad' ? ['FailureTarget', 'Failed'] : ['SuccessCriteriaMet', 'Complete'];
    const conditions = types.map((type) => ({ type, status: 'True', message: 'exit code 3' }));
    const counts = tag === 'bad' ? { failed: 1 } : { succeeded: 1, completionTime: time };
    const body = { status: { startTime: time, conditions, ...counts } };
    await client.patch(BatchJob, metadata, { type: 'merge', body }, { subresource: 'status' });
  };
  const finishing = (async () => {
    const seen = new Set<string | undefined>();
    // The API server ends a watch after half an hour of virtual time, and a new one lists the jobs again.
    while (!stopped.signal.aborted)
      for await (const { type, object } of client.watch(BatchJob, { signal: stopped.signal })) {
        if (type !== 'ADDED' || seen.has(object.metadata.uid)) continue;
        seen.add(object.metadata.uid);
        runs.push(object.metadata.name);
        await finishJob(object).catch(() => {});
      }
  })().catch(() => {});

  return {
    ...rig,
    runs,
    front,
    killHelm,
    async release(name: string) {
      released.add(name);
      await finishJob(await client.get(BatchJob, { namespace: 'default', name }));
    },
    /** Runs Helm as an administrator, in the working copy. */
    async helm(...args: string[]) {
      return (await execa('helm', args, { cwd: rig.git.directory, env: adminEnv, extendEnv: false })).stdout;
    },
    async stop() {
      stopped.abort();
      server.close().closeAllConnections();
      await finishing;
      await rig.stop();
    },
  };
}
