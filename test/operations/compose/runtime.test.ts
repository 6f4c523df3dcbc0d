import { describe, expect, test } from 'vitest';
import { containerSettingsOf } from '../../../api/kinds/tasks/container-settings.ts';
import { containerSecurity } from '../../../nodeagent/task/container-security.ts';
import { app, converted } from './conversion.ts';

async function task(...lines: string[]) {
  const job = (await converted(app(...lines))).job('app');
  const { metadata, spec } = job.template;
  return {
    job,
    spec,
    settings: containerSettingsOf({ metadata: { name: 'app', ...metadata } }, 'app'),
    security: containerSecurity(spec, spec.containers[0]!),
  };
}

const project = (services: object, rest = {}) =>
  converted({ 'compose.yaml': JSON.stringify({ services, ...rest }, null, 1) });

test.each([
  ['init: true', 0],
  ['restart: "no"', 0],
  ['restart: on-failure', -1],
  ['restart: on-failure:3', 3],
  ['deploy: {restart_policy: {condition: on-failure, max_attempts: 2}}', 2],
  ['restart: unless-stopped', undefined],
  ['x-gantry: {hosts: [a.example], port: 80}', undefined],
])('with %s, a service is a long-running job whose container has %s retries', async (line, retries) => {
  const { job, settings } = await task(line);
  expect([job.type, settings.retries]).toEqual(['Service', retries]);
});

describe('privileges', () => {
  test("a container has Docker's default capabilities, and can run setuid programs", async () => {
    const { security } = await task('cap_add: [NET_RAW]');
    const names = `AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE NET_RAW SETFCAP SETGID
      SETPCAP SETUID SYS_CHROOT`;
    expect(security.capabilities.sort()).toEqual(names.split(/\s+/).map((name) => `CAP_${name}`));
    expect(security.noNewPrivileges).toBe(false);
  });

  test('what the file drops stays dropped', async () => {
    expect((await task('cap_drop: [mknod]')).security.capabilities).not.toContain('CAP_MKNOD');
    const { security } = await task(
      'cap_drop: [ALL]',
      'cap_add: [NET_RAW]',
      'security_opt: [no-new-privileges]',
    );
    expect(security).toMatchObject({ capabilities: ['CAP_NET_RAW'], noNewPrivileges: true });
  });

  test('a device is a hostPath volume, so that Pod Security decides on it', async () => {
    const { spec, settings } = await task('devices: ["/dev/sda:/dev/xvda:r"]');
    expect(spec.volumes).toEqual([{ name: 'xvda', hostPath: { path: '/dev/sda' } }]);
    expect(settings.devices).toEqual([{ mountPath: '/dev/xvda', permissions: 'r' }]);
  });
});

test.each([
  ['security_opt: ["apparmor:strict"]', 'cannot apply this option'],
  ['security_opt: ["seccomp=./profile.json"]', 'cannot apply this option'],
  ['security_opt: [no-new-privileges]\n    privileged: true', 'cannot be enforced'],
  ['cap_drop: [NET_RAV]', 'did you mean "NET_RAW"?'],
  ['network_mode: container:vpn', 'the container vpn is not part of this project'],
  ['network_mode: service:vpn', 'service "vpn" not found'],
  ['network_mode: host\n    networks: [default]', 'either network_mode or networks'],
  ['sysctls: {vm.max_map_count: 1}', 'applies to the whole machine'],
  ['ulimits: {nofiles: 1}', 'did you mean "nofile"?'],
  ['ulimits: {nofile: {soft: 2, hard: 1}}', 'soft must not be greater'],
  ['devices: [/dev/../etc/shadow]', 'expected a path below /dev'],
  ['dns: resolver.example', 'expected an IP address'],
  ['dns: 10.0.0.2\n    networks: {default: {ipv4_address: 10.0.0.2}}', 'cannot have a fixed address'],
  ['platform: windows/amd64', 'expected a Linux platform'],
  ['post_start: [{command: a, user: root}]', 'post_start[0].user: is not supported'],
  ['pre_start: [{command: a}]', 'service_completed_successfully'],
])('%j is refused with its line', async (line, message) => {
  const result = converted(app(line));
  await expect(result).rejects.toThrow('compose.yaml:4:');
  await expect(result).rejects.toThrow(message);
});

test('limits, hooks, the platform and the runtime become fields of the task', async () => {
  const { spec } = await task(
    'pids_limit: 50',
    'cpu_quota: 50000',
    'pre_stop: [{command: ./flush now}]',
    'platform: linux/arm64/v8',
    'runtime: runsc',
  );
  expect(spec).toMatchObject({
    nodeSelector: { 'kubernetes.io/arch': 'arm64' },
    runtimeClassName: 'runsc',
    containers: [
      {
        resources: { limits: { pids: '50', cpu: '500m' } },
        lifecycle: { preStop: { exec: { command: ['./flush', 'now'] } } },
      },
    ],
  });
});

test('volumes_from mounts the claims of another service', async () => {
  const { container, job } = await project(
    { a: { image: 'a', volumes: ['data:/data'] }, b: { image: 'b', volumes_from: ['a:ro'] } },
    { volumes: { data: null } },
  );
  expect(container('b').volumeMounts).toEqual([{ name: 'data', mountPath: '/data', readOnly: true }]);
  expect(job('b').after).toEqual([{ job: 'a', condition: 'Started' }]);
});

test('a range of more than 100 ports is published without node ports', async () => {
  const { service } = await converted(app('ports: ["49160-49300:49160-49300/udp"]'));
  expect(service('app-published').ports).toHaveLength(141);
  expect(service('app-published').allocateLoadBalancerNodePorts).toBe(false);
});

describe('services that share a network', () => {
  const vpn = { image: 'vpn', container_name: 'tunnel', tmpfs: '/cache', healthcheck: { test: 'x' } };
  const client = { image: 'client', network_mode: 'container:tunnel', volumes: ['data:/cache'] };
  const volumes = { data: null };

  test("run in one task, and other services wait for that task's job", async () => {
    const { job, names } = await project(
      {
        vpn,
        client: { ...client, user: 'app', depends_on: { vpn: { condition: 'service_healthy' }, db: {} } },
        db: { image: 'db' },
        front: { image: 'front', depends_on: ['client', 'vpn'] },
      },
      { volumes },
    );
    expect(names('Job')).toEqual(['db', 'vpn', 'front']);
    expect([job('vpn').after, job('front').after]).toEqual([
      [{ job: 'db', condition: 'Started' }],
      [{ job: 'vpn', condition: 'Started' }],
    ]);
    const { metadata, spec } = job('vpn').template;
    expect(spec.containers.map(({ volumeMounts }) => volumeMounts?.[0]?.name)).toEqual(['cache', 'data']);
    const settingsOf = (name: string) => containerSettingsOf({ metadata: { name, ...metadata } }, name);
    expect(settingsOf('client')).toMatchObject({
      user: 'app',
      after: [{ container: 'vpn', condition: 'Ready' }],
    });
    expect(settingsOf('vpn').user).toBeUndefined();
  });

  test.each([
    [{ ports: ['80:80'] }, 'move this key to the service vpn'],
    [{ scale: 2 }, 'each must have one replica'],
    [{ pid: 'host' }, 'need the same pid'],
    [{ depends_on: ['db'] }, 'dependency cycle'],
  ])('are refused with %j', async (keys, message) => {
    const db = { image: 'db', depends_on: ['vpn'] };
    await expect(project({ vpn, client: { ...client, ...keys }, db }, { volumes })).rejects.toThrow(message);
  });
});

test('separate networks become policies that allow only members and published ports', async () => {
  const { find, names } = await project(
    {
      proxy: { image: 'a', networks: ['front'], ports: ['80-81:80-81'] },
      api: { image: 'a', networks: ['front', 'back'] },
      db: { image: 'a', networks: ['back'] },
    },
    { networks: { front: null, back: { internal: true } } },
  );
  const jobs = (...values: string[]) => [
    { podSelector: { matchExpressions: [{ key: 'gantry.dev/job', operator: 'In', values }] } },
  ];
  expect(names('NetworkPolicy')).toEqual(['proxy', 'db']);
  expect(find('NetworkPolicy', 'proxy')?.spec).toMatchObject({
    policyTypes: ['Ingress'],
    ingress: [{ from: jobs('api', 'proxy') }, { ports: [{ port: 80, endPort: 81 }] }],
  });
  expect(find('NetworkPolicy', 'db')?.spec).toMatchObject({
    ingress: [{ from: jobs('api', 'db') }],
    egress: [{ to: jobs('api', 'db') }],
  });
});

test('a missing source that is named like a file is refused, except on a local cluster', async () => {
  const files = app('volumes: [./nginx.conf:/etc/nginx.conf]');
  await expect(converted(files)).rejects.toThrow('nginx.conf does not exist; create the file');
  const { warnings } = await converted(files, { local: true });
  expect(warnings).toEqual([expect.stringContaining('so it becomes a directory, as in Docker')]);
});
