// @module-tag ci
/** What an administrator sets up, on one cluster: tenants, certificates, monitoring, keys, extensions, maintenance and backups. */
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { connect } from 'node:tls';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ConfigMap, Node, Secret, Task } from '../../../api/kinds/resources.ts';
import { resourceAmounts } from '../../../api/meta/quantity.ts';
import type { TestFinding } from '../../../operations/doctor/test-results.ts';
import { AcmeServer } from '../../kit/acme-server.ts';
import { bundleFiles } from '../../kit/bundle-files.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { privateCa } from '../../kit/private-ca.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import { LocalCluster } from '../local-cluster.ts';
import { sleepingDeployment } from './release-manifests.ts';
import { manifest, scriptTemplate, TestNamespace } from './test-namespace.ts';

const cluster = new LocalCluster('operations');
const admin = new TestNamespace(cluster, 'kube-system');
const scratch = scratchPath('gantry-operations-');
const logArchive = join(scratch, 'logs');
const alertmanager = program('prometheus-alertmanager');
let upOutput = '';

beforeAll(async () => {
  mkdirSync(logArchive, { recursive: true });
  const { stdout, stderr } = await cluster.up(
    '--nodes=2',
    `--agent-flag=log-archive=${logArchive}`,
    '--scheduler=licensed=docs/examples/scheduler-profile.yaml',
    `--mount=${dirname(process.execPath)}`,
    '--timeout=110s',
    ...(alertmanager.isMet ? ['--monitoring'] : []),
  );
  upOutput = stdout + stderr;
});
afterAll(async () => {
  await cluster.remove();
  rmSync(scratch, { recursive: true, force: true });
});

const batchJob = (name: string, template: object) =>
  manifest('gantry.dev/v1', 'Job', name, { spec: { backoffLimit: 0, template } });

/** Returns the certificate that the ingress proxy at this address presents for a host. */
function certificateAt(host: string, servername: string): Promise<{ issuer: string; names: unknown }> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port: 443, servername, rejectUnauthorized: false }, () => {
      const certificate = socket.getPeerX509Certificate();
      resolve({ issuer: certificate?.issuer ?? '', names: certificate?.subjectAltName });
      socket.destroy();
    }).on('error', reject);
  });
}

describe.concurrent('a cluster', () => {
  it(
    'serves an Ingress with a certificate from an ACME server, and keeps its host from other namespaces',
    needs(program('pebble')),
    async ({ onTestFinished }) => {
      const team = await TestNamespace.create(cluster, 'certificates');
      const { address } = cluster.record.nodes[0]!;
      const authority = await AcmeServer.start({ httpPort: 80, address });
      onTestFinished(() => authority.stop());
      const data = { directory: authority.directory, 'agree-to-terms': 'true', 'ca.crt': authority.ca };
      await admin.apply(manifest('v1', 'ConfigMap', 'gantry-acme', { data }));
      await team.apply(
        manifest('v1', 'Service', 'shop', { spec: { selector: { app: 'shop' }, ports: [{ port: 80 }] } }),
      );
      await team.output('expose', 'service/shop', '--host=shop.example', '--tls=auto');
      await eventuallyPasses(async () =>
        expect(await certificateAt(address, 'shop.example')).toEqual({
          issuer: expect.stringContaining('Pebble'),
          names: 'DNS:shop.example',
        }),
      );
      expect(await team.output('expose', 'service/shop', '--host=shop.localhost', '--tls=auto')).toContain(
        '\nhttps://shop.localhost\n',
      );
      await eventuallyPasses(async () =>
        expect(await certificateAt('127.0.0.1', 'shop.localhost')).toEqual({
          issuer: expect.stringContaining('Gantry ingress'),
          names: 'DNS:shop.localhost',
        }),
      );
      const rival = await TestNamespace.create(cluster, 'rival');
      await cluster.kubectl(
        'create',
        'ingress',
        'login',
        '-n',
        rival.name,
        '--rule=shop.example/login=web:80',
      );
      await eventuallyPasses(async () => expect(await rival.output('get', 'ingress')).toContain('HostTaken'));
    },
  );

  it('gives a task more memory after an OOM kill, without replacing it', async () => {
    const team = await TestNamespace.create(cluster, 'sizing');
    await team.output('apply', '-f', 'manifests/24-vertical-autoscaling.yaml');
    await eventuallyPasses(async () => {
      const [container] = (await team.get<Task>('task', 'hamster-0-0')).status.containerStatuses ?? [];
      expect(container).toMatchObject({ ready: true, lastState: { terminated: { reason: 'OOMKilled' } } });
      expect(resourceAmounts(container?.resources?.limits)['memory']).toBeGreaterThanOrEqual(100 * 2 ** 20);
    });
    await team.output('delete', 'job/hamster');
  });

  it(
    'is scraped by the Prometheus of `up --monitoring`, which knows its Alertmanager',
    needs(alertmanager),
    async () => {
      const [, prometheus] = /prometheus is at (\S+)/.exec(upOutput) ?? [];
      const read = async (path: string) => (await fetch(`${prometheus}/api/v1/${path}`)).json();
      await eventuallyPasses(async () => {
        const { data } = (await read('targets')) as { data: { activeTargets: Record<string, string>[] } };
        expect(data.activeTargets.map(({ scrapePool, health }) => `${scrapePool} ${health}`).sort()).toEqual([
          'apiserver up',
          'cadvisor up',
          'cadvisor up',
          'kube-state-metrics up',
        ]);
      });
      await eventuallyPasses(async () =>
        expect(await read('alertmanagers')).toMatchObject({ data: { activeAlertmanagers: [{}] } }),
      );
      await new TestNamespace(cluster, 'monitoring').output('delete', 'job', 'prometheus', 'alertmanager');
    },
  );

  it('lets a tenant run jobs within its limits and its namespace, without privileges', async () => {
    const team = await TestNamespace.create(cluster, 'tenant');
    await team.apply(
      manifest('v1', 'ResourceQuota', 'team', { spec: { hard: { 'requests.cpu': '100m' } } }),
      manifest('rbac.authorization.k8s.io/v1', 'RoleBinding', 'team', {
        roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'edit' },
        subjects: [{ kind: 'Group', name: 'team' }],
      }),
    );
    const kubeconfig = join(scratch, 'alice.kubeconfig');
    writeFileSync(kubeconfig, await team.output('kubeconfig', 'alice', '--group=team'));
    const asAlice = (...args: string[]) => cluster.kubectl('--kubeconfig', kubeconfig, ...args);
    const create = (name: string, cpu: string, container = {}) => {
      const { spec } = scriptTemplate('echo hello', { resources: { requests: { cpu } }, ...container });
      return asAlice(
        'create',
        '-f',
        team.file(manifest('v1', 'Pod', name, { spec: { ...spec, restartPolicy: 'Never' } })),
      );
    };
    await eventuallyPasses(async () => expect(await create('small', '50m')).toMatchObject({ exitCode: 0 }));
    await team.waitFor('pod/small', 'jsonpath={.status.phase}=Succeeded');
    expect((await asAlice('logs', 'small')).stdout).toBe('hello');
    expect((await create('large', '200m')).stderr).toContain('exceeded quota');
    expect((await create('root', '10m', { securityContext: { privileged: true } })).stderr).toMatch(
      /Forbidden.*privileged/s,
    );
    expect((await asAlice('get', 'secrets', '-n', 'default')).stderr).toContain('Forbidden');

    await team.output('annotate', 'namespace', team.name, 'gantry.dev/storage-limit=64Ki');
    const large = team.file(
      manifest('v1', 'ConfigMap', '', {
        metadata: { generateName: 'large-' },
        data: { text: 'x'.repeat(100_000) },
      }),
    );
    await eventuallyPasses(async () =>
      expect((await asAlice('create', '-f', large)).stderr).toContain('gantry.dev/storage-limit'),
    );
  });

  it('copies logs to the archive', async () => {
    const team = await TestNamespace.create(cluster, 'archived');
    await team.deploy(batchJob('report', scriptTemplate('echo the total is 42')));
    const readArchive = 'find archived/report-0-0 -type f -name "*.gz" -exec zcat {} +';
    await eventuallyPasses(async () =>
      expect((await execa('sh', ['-c', readArchive], { cwd: logArchive })).stdout).toContain(
        'the total is 42',
      ),
    );
  });

  it('stores Secrets encrypted, reads them after a key rotation, and audits who read them', async () => {
    const team = await TestNamespace.create(cluster, 'secrets');
    const [secret, setting] = [btoa('the password of the database'), 'the address of the database'];
    await team.apply(
      manifest('v1', 'Secret', 'db', { data: { secret } }),
      manifest('v1', 'ConfigMap', 'db', { data: { setting } }),
    );
    const isStored = async (text: string) =>
      !(await execa('grep', ['-rqF', text, join(cluster.directory, 'store')], { reject: false })).failed;
    expect([await isStored(setting), await isStored(secret), await isStored(atob(secret))]).toEqual([
      true,
      false,
      false,
    ]);

    const { resourceVersion } = (await team.get<Secret>('secret', 'db')).metadata;
    await cluster.succeed('key', 'rotate');
    await eventuallyPasses(async () => {
      const { metadata, data } = await team.get<Secret>('secret', 'db');
      expect(metadata.resourceVersion, 'the new key has rewritten the Secret').not.toBe(resourceVersion);
      expect(data).toEqual({ secret });
    });

    await cluster.kubectl('get', 'secret', 'db', '-n', team.name, '--as=intern');
    await eventuallyPasses(() => {
      const lines = readFileSync(join(cluster.directory, 'logs/audit.log'), 'utf8').split('\n');
      expect(
        lines.filter((line) => line.includes('"intern"')).map((line) => JSON.parse(line)),
      ).toContainEqual(
        expect.objectContaining({ user: 'intern', verb: 'get', resource: 'secrets', name: 'db', code: 403 }),
      );
    });
  });

  it('places a task with the plugins of a second scheduler', async () => {
    const team = await TestNamespace.create(cluster, 'plugins');
    const { spec } = scriptTemplate('true');
    await team.apply(
      batchJob('solver', {
        metadata: { labels: { licence: 'solver' } },
        spec: { ...spec, schedulerName: 'licensed' },
      }),
    );
    await eventuallyPasses(async () =>
      expect(await team.output('why', 'job/solver')).toMatch(/without\s+a\s+licence\s+for\s+solver/),
    );
    await team.output('label', 'node', 'n2', 'licences/solver=yes');
    await team.waitFor('job/solver', 'condition=Complete');
    expect(await team.list<Task>('tasks')).toMatchObject([{ spec: { nodeName: 'n2' } }]);
  });

  it("applies a mutating policy from kubectl to a Deployment's running pods", async () => {
    const team = await TestNamespace.create(cluster, 'mutated');
    const expression = `Object{spec: Object.spec{containers: object.spec.containers.map(c, Object.spec.containers{
      name: c.name, env: [Object.spec.containers.env{name: "REGION", value: params.data.region}]})}}`;
    const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] };
    const policy = team.file(
      manifest('admissionregistration.k8s.io/v1', 'MutatingAdmissionPolicy', 'region', {
        spec: {
          paramKind: { apiVersion: 'v1', kind: 'ConfigMap' },
          matchConstraints: { resourceRules: [rule] },
          reinvocationPolicy: 'IfNeeded',
          mutations: [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression } }],
        },
      }),
      manifest('admissionregistration.k8s.io/v1beta1', 'MutatingAdmissionPolicyBinding', 'region', {
        spec: {
          policyName: 'region',
          paramRef: { name: 'place', parameterNotFoundAction: 'Deny' },
          matchResources: {
            namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': team.name } },
          },
        },
      }),
    );
    await team.apply(manifest('v1', 'ConfigMap', 'place', { data: { region: 'north' } }));
    expect(await cluster.kubectl('apply', '-f', policy)).toMatchObject({ exitCode: 0, stderr: '' });
    await team.apply(sleepingDeployment('web', 'busybox'));
    await team.waitFor('deployment/web', 'jsonpath={.status.availableReplicas}=1');
    const printed = await cluster.kubectl(
      'exec',
      '-n',
      team.name,
      'deployment/web',
      '--',
      'sh',
      '-c',
      'echo $REGION',
    );
    expect(printed.stdout.trim()).toBe('north');
    expect(await cluster.kubectl('delete', '-f', policy)).toMatchObject({ exitCode: 0 });
    await team.output('delete', 'deployment/web');
  });

  it('calls a task as an admission webhook and as an extension API server', async () => {
    const team = await TestNamespace.create(cluster, 'extensions');
    const { ca, tls } = await privateCa(['server.extensions.svc']);
    const labels = { app: 'server' };
    const container = {
      name: 'main',
      command: [process.execPath, '/program/server.mjs'],
      readinessProbe: { tcpSocket: { port: 8443 }, periodSeconds: 1, timeoutSeconds: 10 },
      volumeMounts: ['program', 'tls'].map((name) => ({ name, mountPath: `/${name}` })),
    };
    const volumes = [
      { name: 'program', configMap: { name: 'server' } },
      { name: 'tls', secret: { secretName: 'server' } },
    ];
    const template = {
      metadata: { labels },
      spec: { containers: [container], volumes, terminationGracePeriodSeconds: 1 },
    };
    const source = readFileSync(join(import.meta.dirname, 'extension-server.mjs'), 'utf8');
    await team.apply(
      manifest('v1', 'ConfigMap', 'server', { data: { 'server.mjs': source } }),
      manifest('v1', 'Secret', 'server', { stringData: { 'tls.crt': tls.cert, 'tls.key': tls.key } }),
      manifest('v1', 'Service', 'server', {
        spec: { selector: labels, ports: [{ port: 443, targetPort: 8443 }] },
      }),
      manifest('apps/v1', 'Deployment', 'server', { spec: { selector: { matchLabels: labels }, template } }),
    );
    await team.waitFor('deployment/server', 'jsonpath={.status.availableReplicas}=1');

    const [service, caBundle] = [{ namespace: team.name, name: 'server' }, btoa(ca)];
    const webhook = {
      name: 'settings.example.com',
      admissionReviewVersions: ['v1'],
      sideEffects: 'None',
      namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': team.name } },
      rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }],
      clientConfig: { service: { ...service, path: '/review' }, caBundle },
    };
    const api = {
      group: 'greetings.example.com',
      version: 'v1',
      groupPriorityMinimum: 100,
      versionPriority: 100,
    };
    const registrations = team.file(
      manifest('admissionregistration.k8s.io/v1', 'MutatingWebhookConfiguration', 'settings', {
        webhooks: [webhook],
      }),
      manifest('apiregistration.k8s.io/v1', 'APIService', 'v1.greetings.example.com', {
        spec: { ...api, service, caBundle },
      }),
    );
    await team.output('apply', '-f', registrations);

    const refused = team.file(manifest('v1', 'ConfigMap', 'refused', { data: { password: 'x' } }));
    await eventuallyPasses(() =>
      expect(team.output('apply', '--dry-run=server', '-f', refused)).rejects.toThrow(
        'put passwords in a Secret',
      ),
    );
    await team.apply(manifest('v1', 'ConfigMap', 'admitted'));
    expect((await team.get<ConfigMap>('configmap', 'admitted')).metadata.labels).toEqual({
      reviewed: 'true',
    });

    await team.waitFor('apiservice/v1.greetings.example.com', 'condition=Available');
    const greeting = await cluster.kubectl(
      'get',
      '--raw',
      '/apis/greetings.example.com/v1/greeting',
      '--as=ada',
      '--as-group=system:masters',
    );
    expect(greeting).toMatchObject({ stdout: '{"hello":"ada"}' });
    await team.output('delete', '-f', registrations);
    await team.output('delete', 'deployment/server');
  });
});

// These tests cordon nodes, so they run after the others. The nodes are this machine, so the commands only use files.
describe('the nodes', () => {
  const shell = (script: string): string[] => ['sh', '-ec', `cd "$0"; ${script}`, scratch];
  const cordoned = async () =>
    (await admin.list<Node>('nodes'))
      .filter(({ spec }) => spec.unschedulable)
      .map(({ metadata }) => metadata.name);

  it('are drained, updated, checked and uncordoned in turn by a NodeMaintenance', async () => {
    const team = await TestNamespace.create(cluster, 'maintained');
    await team.apply(sleepingDeployment('web', 'busybox'));
    await team.waitFor('deployment/web', 'jsonpath={.status.availableReplicas}=1');
    const [before] = await team.list<Task>('tasks');
    const spec = {
      update: { command: shell('echo update $NODE_NAME >> steps') },
      check: { command: shell('echo check $NODE_NAME >> steps') },
    };
    await admin.apply(manifest('gantry.dev/v1', 'NodeMaintenance', 'patch', { spec }));
    await admin.waitFor('nodemaintenance/patch', 'condition=Complete');
    const steps = readFileSync(join(scratch, 'steps'), 'utf8');
    const [first, second] = steps.startsWith('update n1') ? ['n1', 'n2'] : ['n2', 'n1'];
    expect(steps).toBe(`update ${first}\ncheck ${first}\nupdate ${second}\ncheck ${second}\n`);
    expect(await cordoned()).toEqual([]);
    await eventuallyPasses(async () => {
      const running = (await team.list<Task>('tasks')).filter(({ status }) => status.phase === 'Running');
      expect(running).toMatchObject([{ spec: { nodeName: first } }]);
      expect(running[0]!.metadata.uid).not.toBe(before!.metadata.uid);
    });
  });

  it('are cordoned by a NodeHealthCheck while its command fails', async () => {
    writeFileSync(join(scratch, 'n2.bad'), '');
    // On a busy machine, a slow command can make the healthy node fail too for a moment.
    const spec = {
      command: shell('test ! -e $NODE_NAME.bad'),
      period: '2s',
      unhealthyAfter: '4s',
      healthyAfter: '1s',
      maxCordoned: 2,
    };
    await admin.apply(manifest('gantry.dev/v1', 'NodeHealthCheck', 'disk', { spec }));
    await eventuallyPasses(async () => expect(await cordoned()).toEqual(['n2']));
    expect((await admin.gantry('why', 'node/n2')).stdout).toContain('cordoned by nodehealthcheck/disk');
    rmSync(join(scratch, 'n2.bad'));
    await eventually('n2 recovers', async () => (await cordoned()).length === 0);
  });
});

// A lowered MTU would disturb the other tests, so these run after them.
describe('gantry doctor', () => {
  const runTest = async () => {
    const { stdout } = await admin.gantry('doctor', '--test', '-o', 'json');
    return (JSON.parse(stdout) as { test: TestFinding[] }).test;
  };

  it('--test passes every step on every node, and leaves nothing behind', async () => {
    const findings = await runTest();
    expect(findings.filter(({ status }) => status !== 'ok')).toEqual([]);
    const onAllNodes = findings.filter(({ message }) => message.startsWith('2 of 2 nodes'));
    expect([...new Set(onAllNodes.map(({ check }) => check))].join()).toBe(
      'tasks,logs,exec,network,dns,services,volume',
    );
    await eventuallyPasses(async () =>
      expect(await admin.output('get', 'jobs,tasks,services,pvc,pv')).not.toContain('gantry-doctor'),
    );
  });

  it('--test names both ends of a path that drops full packets', async ({ onTestFinished }) => {
    const setMtu = (mtu: string) =>
      execa('ip', ['-n', cluster.record.nodes[1]!.networkNamespace!, 'link', 'set', 'eth0', 'mtu', mtu]);
    onTestFinished(async () => void (await setMtu('1500')));
    await setMtu('1400');
    expect(await runTest()).toContainEqual(
      expect.objectContaining({
        status: 'failure',
        message: expect.stringMatching(/^from node n1 to node n2 over IPv4: .*MTU .* 1500 bytes are lost/),
      }),
    );
  });

  it('--bundle has the logs and the state of the cluster, but no Secret or key', async () => {
    const stringData = { password: 'planted-in-a-secret' };
    await admin.apply(manifest('v1', 'Secret', 'planted', { stringData }));
    appendFileSync(join(cluster.directory, 'logs/node-n1.log'), `it printed ${stringData.password}\n`);
    const file = join(scratch, 'bundle.tar.gz');
    await cluster.gantry(['doctor', '--bundle', file]);
    const files = await bundleFiles(file);
    expect(files['missing.json']).toBe('[]\n');
    expect(files['local-cluster/logs/node-n1.log']).toContain('it printed [redacted]');
    expect(JSON.parse(files['cluster/nodes.json']!)).toHaveLength(2);
    expect(Object.values(files).join()).not.toMatch(/planted-in-a-secret|PRIVATE KEY|client-key-data/);
  });
});

// The API server refuses other requests during a restore, so this test runs alone.
it('a restore brings back a deleted job, and deletes an object that is newer than the backup', async () => {
  const team = await TestNamespace.create(cluster, 'restored');
  const spec = { type: 'Service', template: scriptTemplate('exec sleep 3600') };
  await team.deploy(manifest('gantry.dev/v1', 'Job', 'web', { spec }));
  const file = join(scratch, 'today.backup');
  await cluster.succeed('backup', file);
  await team.output('delete', 'job/web');
  await team.apply(manifest('v1', 'ConfigMap', 'newer'));
  await cluster.succeed('restore', file, '--yes');
  await eventuallyPasses(async () => {
    const tasks = (await team.list<Task>('tasks')).filter(({ metadata }) => !metadata.deletionTimestamp);
    expect(tasks).toMatchObject([{ spec: { job: 'web' }, status: { phase: 'Running' } }]);
  });
  expect(await team.output('get', 'configmaps')).not.toContain('newer');
});
