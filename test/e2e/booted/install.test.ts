// @module-tag release
/**
 * Follows the installation of the npm package on a freshly installed machine that really boots. Containers hide what this
 * test finds: services that packages start, udev, and the order of a boot.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import type { Diagnosis } from '../../../cluster/doctor/commands.ts';
import type { Finding } from '../../../cluster/doctor/finding.ts';
import { root as asRoot, needs } from '../../kit/prerequisites.ts';
import { BootedMachine } from './booted-machine.ts';
import { buildFilesDisk, guestImages, mountFiles } from './guest-files.ts';
import { guestPatienceMs } from './guest-shell.ts';
import { container, curl, webApp } from './web-app.ts';

const release = process.env['GANTRY_GUEST_RELEASE'] ?? 'bookworm';
const patience = { timeout: 180_000, interval: 2000 };

/** The guest has no time server, and the npm package uses Debian's programs, whose versions lack known fixes. */
const isProblem = ({ check, status, message }: Finding): boolean =>
  status !== 'ok' && check !== 'clock' && !message.endsWith('unless its package has backports');

const options = { ...needs(asRoot), timeout: 2 * guestPatienceMs };

describe(`a freshly installed ${release} machine`, options, () => {
  let scratch: string;
  let machine: BootedMachine;
  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), 'gantry-test-booted-'));
    machine = new BootedMachine({
      ...(await guestImages(release)),
      files: await buildFilesDisk(scratch),
      scratch,
    });
    await machine.boot();
    await machine.run(mountFiles);
  }, 6 * guestPatienceMs);
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail')
      console.error((await machine.try('journalctl -u gantry -n 80 --no-pager -o cat')).stdout);
  });
  afterAll(async () => {
    await machine?.powerOff();
    rmSync(scratch, { recursive: true, force: true });
  });

  const enabledUnits = async (): Promise<string[]> =>
    (await machine.run("find /etc/systemd/system -path '*.wants/*' -printf '%f\\n'")).split('\n');
  const apply = (object: object): Promise<string> =>
    machine.run(`gantry apply -f - <<'END'\n${JSON.stringify(object)}\nEND`);
  const isServed = (): Promise<void> =>
    vi.waitFor(async () => {
      expect(await machine.run(curl)).toBe('hello');
    }, patience);
  const pods = (): Promise<string> => {
    const status = '.status.containerStatuses[0]';
    const row = `{.metadata.uid} {.status.podIP} {${status}.restartCount} {${status}.state.running.startedAt}`;
    return machine.run(`gantry get pods -l app=web -o 'jsonpath={range .items[*]}${row}{"\\n"}{end}'`);
  };
  const inPod = (script: string): Promise<string> =>
    machine.run(`kubectl exec deployment/web -- sh -c '${script}'`);
  /** A new agent runs a new task only after it has adopted the existing ones. */
  const runsPod = async (name: string): Promise<void> => {
    const spec = { restartPolicy: 'Never', containers: [{ ...container, command: ['true'] }] };
    await vi.waitFor(() => apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec }), patience);
    // While the components start on the guest's only core, the API server can be too slow for the client.
    const phase = `gantry get pod/${name} -o 'jsonpath={.status.phase}'`;
    await vi.waitFor(async () => expect(await machine.run(phase)).toBe('Succeeded'), patience);
  };
  /** Returns the cgroups of all etcd processes, which name their units. */
  const etcdUnits = (): Promise<string> =>
    machine.run('for pid in $(pgrep -x etcd); do cat /proc/$pid/cgroup; done');
  const doctor = async (...flags: string[]): Promise<Diagnosis> =>
    JSON.parse(await machine.run(`gantry doctor -o json ${flags.join(' ')}`));

  it('is refused at once while it can create no WireGuard device for its public address', async () => {
    const withoutTun = "unshare --mount sh -c 'mount -t tmpfs none /dev/net; gantry server'";
    expect((await machine.try(withoutTun)).stderr).toContain('[wireguard] this machine is to use WireGuard');
  });

  it('becomes a cluster with one command, and gains no other service', async () => {
    expect(await machine.run('stat -f -c %T /sys/fs/cgroup; systemctl is-active systemd-udevd')).toBe(
      'cgroup2fs\nactive',
    );
    const before = await enabledUnits();
    expect(await machine.run('gantry server --wait 10m')).toContain('web1 is Ready');
    expect((await enabledUnits()).filter((unit) => !before.includes(unit))).toEqual(['gantry.service']);
    expect((await machine.try('systemctl is-active etcd haproxy')).stdout).toBe('inactive\ninactive');
  });

  it("keeps etcd's port when the etcd package is upgraded", async () => {
    await machine.run('apt-get install -y --reinstall etcd-server');
    expect(await etcdUnits()).toBe('0::/system.slice/gantry.service');
    expect((await machine.try('systemctl is-active etcd')).stdout).toBe('inactive');
  });

  it('serves a Deployment behind an Ingress', async () => {
    await machine.run('gantry image load /opt/busybox.tar');
    await apply(webApp({ replicas: 2 }));
    await machine.run('gantry rollout status deployment/web --timeout 5m');
    await isServed();
  });

  it('restarts no pod when the agent restarts', async () => {
    const before = await pods();
    expect(before).toMatch(/^(\S+ 10\.64\.0\.\d+ 0 \S+\n?){2}$/);
    await machine.run("pkill -KILL -f 'dist/nodeagent/[m]ain.js'");
    await runsPod('after-agent');
    expect(await pods()).toBe(before);
    await isServed();
  });

  it('brings everything back after a reboot', async () => {
    await machine.reboot();
    await isServed();
    expect(await etcdUnits()).toBe('0::/system.slice/gantry.service');
    await vi.waitFor(
      async () => expect(await pods()).toMatch(/^(\S+ 10\.64\.0\.\d+ \d+ \S+\n?){2}$/),
      patience,
    );
    const { host = [], cluster = [] } = await vi.waitFor(() => doctor(), patience);
    expect([...host, ...cluster].filter(isProblem)).toEqual([]);
  });

  it('keeps its pods and their limits when systemd reloads and restarts the unit', async () => {
    const before = await pods();
    await machine.run('systemctl daemon-reload; systemctl restart gantry');
    await runsPod('after-unit');
    expect(await pods()).toBe(before);
    expect(await inPod('cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/cpu.max')).toBe(
      '67108864\n50000 100000',
    );
    await isServed();
  });

  it("lets kubectl debug enter the namespaces of the node's first process", async () => {
    const script = 'cat /host/etc/hostname; chroot /host /usr/bin/nsenter -t 1 -a systemctl is-active gantry';
    await machine.run(
      `kubectl debug node/web1 -n kube-system --profile=sysadmin --image=busybox --image-pull-policy=Never -- sh -c '${script}'`,
    );
    const logs =
      'kubectl logs -n kube-system $(kubectl get pods -n kube-system -o name | grep node-debugger)';
    await vi.waitFor(async () => expect(await machine.run(logs)).toBe('Web1.Example.com\nactive'), patience);
  });

  it('lists the ports that ufw blocks in gantry doctor', async () => {
    await machine.run('apt-get install -y --no-install-recommends ufw; ufw --force enable');
    // The machine has a public address, so the connections to etcd and the agent pass through WireGuard.
    expect((await doctor('--only', 'host')).host).toContainEqual(
      expect.objectContaining({
        status: 'warning',
        message: expect.stringMatching(/^ufw blocks TCP 6443, which/),
      }),
    );
  });

  it('serves behind ufw with the rules of the manual', async () => {
    expect((await machine.try(curl)).exitCode).toBe(28);
    await machine.run('ufw allow from 198.51.100.0/24 to any port 6443,2379,2380,10250 proto tcp');
    await machine.run('ufw allow from 10.64.0.0/12 to any port 6443 proto tcp');
    await machine.run('ufw allow 80,443/tcp');
    await isServed();
    await vi.waitFor(
      async () => expect(await inPod('timeout 10 wget -qO- http://web')).toBe('hello'),
      patience,
    );
    expect((await doctor('--only', 'host')).host?.filter(isProblem)).toEqual([]);
  });
});
