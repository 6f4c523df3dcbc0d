/** Tests what the host checks conclude from a machine's facts. */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { judgeCgroups } from '../../../cluster/doctor/cgroups.ts';
import { judgeClock } from '../../../cluster/doctor/clock.ts';
import { checkComponents } from '../../../cluster/doctor/components.ts';
import { judgeDisk } from '../../../cluster/doctor/disk.ts';
import type { Finding } from '../../../cluster/doctor/finding.ts';
import { type FirewallFacts, judgeFirewall } from '../../../cluster/doctor/firewall.ts';
import type { Host } from '../../../cluster/doctor/host.ts';
import { missingFixes } from '../../../cluster/doctor/missing-fixes.ts';
import { checkPorts } from '../../../cluster/doctor/ports.ts';
import { judgePrograms, type ProgramFacts } from '../../../cluster/doctor/programs.ts';
import { judgeRanges, type RangeSetting } from '../../../cluster/doctor/ranges.ts';
import { identify } from '../../../cluster/host/process-identity.ts';
import { machineHome } from '../../../cluster/install/machine-home.ts';
import { systemClock } from '../../../lib/clock.ts';
import { linux, needs } from '../../kit/prerequisites.ts';

const problems = (findings: readonly Finding[]): string =>
  findings
    .filter(({ status }) => status !== 'ok')
    .map(({ status, message, advice }) => `${status}: ${message}; ${advice}`)
    .join('\n');

describe('programs', () => {
  const judge = (programs: ProgramFacts[], hasApt = true) =>
    judgePrograms(programs, { node: '26.1.0', hasApt });
  const installed = (name: string, versionText: string) => ({ name, path: `/usr/bin/${name}`, versionText });

  it('of Debian 12 pass, and their versions are listed', () => {
    const findings = judge([
      installed('etcd', 'etcd Version: 3.4.23\nGo Version: go1.19.8'),
      installed('haproxy', 'HAProxy version 2.6.12-1+deb12u4\nFeature list : -LIBATOMIC +LUA'),
      installed('cni/bridge', '{"cniVersion":"1.0.0","supportedVersions":["0.4.0","1.0.0"]}'),
    ]);
    expect(findings).toEqual([
      { check: 'programs', status: 'ok', message: 'Node.js 26.1.0, etcd 3.4.23, haproxy 2.6.12' },
    ]);
  });

  it('include a warning for a Node.js before 26', () => {
    expect(problems(judgePrograms([], { node: '24.17.0', hasApt: true }))).toMatch(
      /^warning: Node.js 24.17.0 is not supported; install Node.js 26 or newer/,
    );
  });

  it.each([
    ['etcd', 'etcd Version: 3.3.25', /^failure: etcd 3.3.25 is too old; install etcd 3.4/],
    ['etcd', 'etcd Version: 3.10.0', /^$/],
    [
      'cni/bridge',
      '{"cniVersion":"0.4.0","supportedVersions":["0.4.0"]}',
      /^failure: .* Pods get no network/,
    ],
    ['haproxy', 'HAProxy version 2.4.24', /^warning: HAProxy 2.4.24 is too old/],
    ['haproxy', 'HAProxy version 3.0.11\nFeature list : +LINUX_CAP -LUA', /^warning: HAProxy lacks Lua/],
  ])('%s that prints %j', (name, text, expected) => {
    expect(problems(judge([installed(name, text)]))).toMatch(expected);
  });

  it.each([
    ['runc', '1.1.5', /container escapes.*runc 1.2.8/],
    ['runc', '1.2.8', /^$/],
    ['runc', '1.3.2', /runc 1.3.3/],
    ['runc', '1.4.1', /hang.*runc 1.4.2/],
    ['runc', '', /^$/],
    ['etcd', '3.5.9', /etcd 3.5.28/],
    ['Node.js', '24.17.0', /^$/],
  ])('%s %j is checked for published fixes', (name, version, expected) => {
    expect(problems(missingFixes(name, version))).toMatch(expected);
  });

  it('that are missing are a failure only where Gantry cannot install them', () => {
    const missing = [{ name: 'umoci' }, { name: 'cni/bridge' }];
    expect(problems(judge(missing))).toBe('');
    const text = problems(judge(missing, false));
    expect(text).toMatch(
      /^failure: these programs are not installed: umoci.*\nfailure: .*bridge.*\/opt\/cni\/bin$/,
    );
    expect(text).not.toContain('apt');
  });

  it("that only the user's PATH has are reported", () => {
    expect(problems(judge([{ name: 'etcd', path: '/opt/bin/etcd', isOutOfReach: true }]))).toMatch(
      /^failure: .* ln -s \/opt\/bin\/etcd \/usr\/local\/bin\/etcd$/,
    );
  });
});

describe('ranges', () => {
  const ranges = { tasks: '10.64.0.0/12', services: '10.96.0.0/16' };

  it.each<[string, RangeSetting['origin'], RegExp]>([
    ['192.168.1.5', 'default', /^$/],
    ['10.96.5.10', 'default', /^failure: the Service range .* the address of eth0; .* --service-cidr$/],
    ['10.96.5.10', 'cluster', /^failure: .*; renumber that network/],
    ['10.64.0.7', 'default', /^failure: the task range/],
    ['10.70.0.7', 'chosen', /^failure: the task range/],
    ['10.70.0.7', 'default', /^warning: the task range/],
  ])('on a machine at %s, if they are %s', (address, origin, expected) => {
    const networks = { addresses: [{ address, owner: 'eth0' }], routes: [] };
    expect(problems(judgeRanges(networks, { ranges, origin }))).toMatch(expected);
  });

  it("that a route overlaps get a warning, unless the route is the cluster's own", () => {
    const judge = (cidr: string, origin: RangeSetting['origin']): string =>
      problems(judgeRanges({ addresses: [], routes: [{ cidr, device: 'tun0' }] }, { ranges, origin }));
    expect(judge('10.0.0.0/8', 'cluster')).toMatch(/^warning: the task range .*\nwarning: the Service range/);
    expect(judge('10.64.1.0/24', 'default')).toContain('overlaps the route to 10.64.1.0/24 on tun0');
    expect(judge('10.64.1.0/24', 'cluster')).toBe('');
  });
});

describe('the firewall', () => {
  const traffic = { ports: [6443, 2379, 2380, 10250], hasTasks: true };
  const judge = (facts: Partial<FirewallFacts>) =>
    judgeFirewall({ iptables: '', nftTables: {}, errors: {}, ...facts }, traffic);
  const ufw = '-P INPUT DROP\n-P FORWARD DROP\n-N ufw-user-input\n-A ufw-before-input -i lo -j ACCEPT\n';

  it('of ufw is reported with the ports that no rule allows', () => {
    const rules = `-A ufw-user-input -p tcp -m multiport --dports 22,2379:2380 -j ACCEPT
-A ufw-user-input -p udp -m udp --dport 10250 -j ACCEPT
-A ufw-user-forward -p tcp -m tcp --dport 6443 -j ACCEPT`;
    expect(problems(judge({ iptables: ufw + rules }))).toMatch(
      /^warning: ufw blocks TCP 6443, 10250, .*'ufw allow from NETWORK to any port 6443,10250 proto tcp'/,
    );
    expect(problems(judge({ iptables: `${ufw}-A ufw-user-input -s 10.0.0.0/24 -j ACCEPT` }))).toBe('');
  });

  it('that ends in a rule that rejects everything is reported', () => {
    const iptables = '-P INPUT ACCEPT\n-A INPUT -j REJECT --reject-with icmp-host-prohibited';
    expect(problems(judge({ iptables }))).toContain('iptables blocks TCP 6443');
  });

  it.each([
    ['iptables -w -S', 'timed out after 10000 ms', 'warning'],
    ['nft -json list chains', 'Error: cache initialization failed: Operation not permitted\n', 'warning'],
    ['iptables -w -S', 'spawn iptables ENOENT', 'ok'],
    ['nft -json list chains', 'Unable to initialize Netlink socket: Protocol not supported\n', 'ok'],
  ])('for which %s fails with %j has the status %s', (command, error, status) => {
    expect(judge({ errors: { [command]: error } })).toMatchObject([{ status }]);
  });

  it('of Docker needs no action', () => {
    expect(judge({ iptables: '-P INPUT ACCEPT\n-P FORWARD DROP\n-N DOCKER-USER' })).toEqual([
      expect.objectContaining({ status: 'ok', message: expect.stringContaining('Docker drops forwarded') }),
    ]);
  });

  it('of firewalld is reported with the commands that open it', () => {
    expect(problems(judge({ firewalld: { ports: '2379-2380/tcp 10250/udp\n', hasBridge: false } }))).toMatch(
      /--add-port=6443\/tcp --add-port=10250\/tcp && .*\n.*--zone=trusted --add-interface=gantry-tasks/,
    );
    expect(problems(judge({ firewalld: { ports: '6443/tcp 2379-10250/tcp', hasBridge: true } }))).toBe('');
  });

  it('of firewalld is judged by its nftables table only if firewall-cmd does not respond', () => {
    const nftTables = { 'inet firewalld': 'type filter hook input priority filter + 10; policy accept;' };
    expect(problems(judge({ nftTables }))).toContain('inet firewalld drops packets by default');
    expect(problems(judge({ nftTables, firewalld: { ports: '1-65535/tcp', hasBridge: true } }))).toBe('');
  });

  it('of nftables is reported until it has rules for the ports and for tasks', () => {
    const table = (rules: string) => ({
      'inet filter': `chain input {\n type filter hook input priority filter; policy drop;\n${rules}\n}`,
    });
    expect(problems(judge({ nftTables: table('tcp dport { 22, 2379-2380 } accept') }))).toMatch(
      /^warning: the nftables table inet filter blocks TCP 6443, 10250,.*\nwarning: .* traffic of tasks/,
    );
    const open = 'ip saddr 10.0.0.0/24 accept\niifname "gantry-tasks" udp dport 53 accept';
    expect(problems(judge({ nftTables: table(open) }))).toBe('');
  });
});

it('a wrong clock is a failure only on a server whose certificates would not be valid yet', () => {
  expect(problems(judgeClock({ aheadMs: 2000, isServer: true, isSynchronized: true }))).toBe('');
  expect(problems(judgeClock({ aheadMs: -600_000, isServer: true }))).toMatch(/^warning: .* 600 s behind/);
  expect(problems(judgeClock({ aheadMs: 600_000, isServer: false }))).toMatch(/^warning: .* 600 s ahead of/);
  expect(problems(judgeClock({ aheadMs: 600_000, isServer: true }))).toMatch(/^failure/);
  expect(problems(judgeClock({ isServer: true, isSynchronized: false }))).toMatch(
    /^warning: .* not synchronized/,
  );
});

it('a disk is a failure only if etcd cannot start on it', () => {
  const judge = (freeMiB: number, type = 0xef53): string => {
    const disk = { directory: '/data', freeBytes: freeMiB * 2 ** 20, totalBytes: 100 * 2 ** 30, type };
    return problems(judgeDisk(disk, { hasEtcd: true, hasContainers: true }));
  };
  expect(judge(10)).toMatch(/^failure: \/data has 10 MiB of 100.0 GiB free, and etcd needs 64 MiB/);
  expect(judge(4000)).toMatch(/^warning: .* evicts/);
  expect(judge(20_000)).toBe('');
  expect(judge(20_000, 0x6969)).toMatch(/^warning: \/data is on NFS/);
});

it('a missing cgroup controller is a failure only if the user asked for containers', () => {
  const facts = { version: 2, controllers: ['cpuset', 'cpu', 'io', 'pids'] };
  expect(problems(judgeCgroups(facts, 'auto'))).toMatch(/^warning: .* cgroup_enable=memory /);
  expect(problems(judgeCgroups(undefined, 'oci'))).toMatch(/^failure: no cgroup file system/);
});

describe('on a server whose port has a listener', needs(linux), () => {
  async function server(): Promise<Host> {
    const directory = mkdtempSync(join(tmpdir(), 'gantry-doctor-'));
    const listener = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => {
      listener.close();
      rmSync(directory, { recursive: true });
    });
    await once(listener, 'listening');
    const { port } = listener.address() as AddressInfo;
    const home = machineHome({ config: directory, data: directory, run: join(directory, 'run') });
    const machine = {
      cluster: 'c',
      name: 'n1',
      address: '127.0.0.1',
      server: { port, names: [], store: 'memory' },
    };
    return { home, clock: systemClock, userPath: '', machine, known: undefined, runsAsRoot: false };
  }
  const runApiServerAsThisProcess = ({ home }: Host): void => {
    mkdirSync(home.run);
    writeFileSync(home.partsFile, JSON.stringify({ parts: { apiserver: identify(process.pid) } }));
  };

  it('the failure names the process and the flag', async () => {
    expect(problems(await checkPorts(await server()))).toMatch(
      new RegExp(
        `^failure: port \\d+, which the API server needs, .*\\(process ${process.pid}\\b.* with --port$`,
      ),
    );
  });

  it("the machine's own API server is no conflict, unless the port is a new one", async () => {
    const host = await server();
    runApiServerAsThisProcess(host);
    expect(problems(await checkPorts({ ...host, known: host.machine }))).toBe('');
    const known = { ...host.machine, server: { port: 6443, names: [], store: 'memory' } };
    expect(problems(await checkPorts({ ...host, known }))).toMatch(/^failure/);
  });

  it('the components that do not run are named', async () => {
    const host = await server();
    runApiServerAsThisProcess(host);
    expect(problems(await checkComponents({ ...host, known: host.machine }))).toMatch(
      /^failure: not running: supervisor, controllers, scheduler, dashboard; run 'gantry server'/,
    );
  });
});
