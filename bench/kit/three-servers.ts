/**
 * Runs a cluster of three servers, each with an etcd member and an API server in its own network namespace.
 * Servers can be killed, frozen and disconnected. Requires root on Linux.
 */

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import {
  createCertificateAuthority,
  createTokenKey,
  issueCertificate,
  type KeyPair,
} from '../../api/server/access/pki.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { connect } from '../../client/http-client.ts';
import { memberArgs, peerUrl, type StoreMember, storeUrl } from '../../cluster/etcd/store-member.ts';
import { eventually } from '../../test/kit/eventually.ts';
import { ready } from './control-plane.ts';
import { useReleaseEngines } from './release-engines.ts';

const dist = resolve(import.meta.dirname, '../../dist');
const network = '10.213.7';
const bridge = 'gantry-bench';
const port = 6443;

export type Fault = 'killed' | 'frozen' | 'cut off';

class Server implements StoreMember {
  readonly name: string;
  readonly address: string;
  children: ChildProcess[] = [];

  constructor(number: number) {
    this.name = `bench-${number}`;
    this.address = `${network}.${number}`;
  }

  /** The name of the server's veth interface on the bridge. */
  get cable(): string {
    return `${this.name}-link`;
  }
}

export class ThreeServers {
  readonly #servers = [1, 2, 3].map((number) => new Server(number));
  readonly #scratch = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  #identity: Pick<ClusterConfig, 'ca' | 'clientCertificate' | 'clientKey'> = {};

  static async start(): Promise<ThreeServers> {
    useReleaseEngines();
    const cluster = new ThreeServers();
    try {
      cluster.#connect();
      await cluster.#writePki();
      for (const server of cluster.#servers) cluster.#launch(server);
      for (const { address } of cluster.#servers) {
        const client = connect({ ...cluster.#identity, server: urlOf(address), namespace: 'default' });
        await eventually(`${address} is ready`, () => ready(client).then(() => true));
        client.close();
      }
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  /** Returns one client configuration per server, each of which tries that server first. */
  configs(): ClusterConfig[] {
    const servers = this.#servers.map(({ address }) => urlOf(address));
    return servers.map((server) => ({ ...this.#identity, server, servers, namespace: 'default' }));
  }

  async break(at: number, fault: Fault): Promise<void> {
    const server = this.#servers[at]!;
    if (fault === 'killed') await end(server);
    else if (fault === 'frozen') for (const child of server.children) child.kill('SIGSTOP');
    else ip('link', 'set', server.cable, 'down');
  }

  mend(at: number, fault: Fault): void {
    const server = this.#servers[at]!;
    if (fault === 'killed') this.#launch(server);
    else if (fault === 'frozen') for (const child of server.children) child.kill('SIGCONT');
    else ip('link', 'set', server.cable, 'up');
  }

  async stop(): Promise<void> {
    await Promise.all(this.#servers.map(end));
    for (const { name } of this.#servers) tryIp('netns', 'delete', name);
    tryIp('link', 'delete', bridge);
    rmSync(this.#scratch, { recursive: true, force: true });
  }

  #connect(): void {
    ip('link', 'add', bridge, 'type', 'bridge');
    ip('address', 'add', `${network}.254/24`, 'dev', bridge);
    ip('link', 'set', bridge, 'up');
    for (const { name, address, cable } of this.#servers) {
      ip('netns', 'add', name);
      ip('link', 'add', cable, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', name);
      ip('link', 'set', cable, 'master', bridge, 'up');
      ip('-netns', name, 'link', 'set', 'lo', 'up');
      ip('-netns', name, 'address', 'add', `${address}/24`, 'dev', 'eth0');
      ip('-netns', name, 'link', 'set', 'eth0', 'up');
    }
  }

  async #writePki(): Promise<void> {
    const [authority, storeAuthority] = await Promise.all([
      createCertificateAuthority(),
      createCertificateAuthority(),
    ]);
    const hosts = ['127.0.0.1', ...this.#servers.map(({ address }) => address)];
    const issue = (by: KeyPair, commonName: string, usage: 'server' | 'client' | 'both', group?: string) =>
      issueCertificate(by, {
        commonName,
        usage,
        hosts,
        days: 1,
        ...(group ? { organizations: [group] } : {}),
      });
    const admin = await issue(authority, 'gantry-admin', 'client', 'system:masters');
    this.#identity = { ca: authority.certPem, clientCertificate: admin.certPem, clientKey: admin.keyPem };
    await this.#write('pki', {
      ca: authority,
      apiserver: await issue(authority, 'apiserver', 'server'),
      'apiserver-client': await issue(authority, 'system:gantry-apiserver', 'client', 'system:gantry'),
    });
    await writeFile(join(this.#scratch, 'pki/sa.key'), createTokenKey());
    await this.#write('store-pki', {
      ca: storeAuthority,
      member: await issue(storeAuthority, 'store', 'both'),
    });
  }

  async #write(directory: string, pairs: Record<string, KeyPair>): Promise<void> {
    await mkdir(join(this.#scratch, directory));
    for (const [name, { certPem, keyPem }] of Object.entries(pairs)) {
      await writeFile(join(this.#scratch, directory, `${name}.crt`), certPem);
      await writeFile(join(this.#scratch, directory, `${name}.key`), keyPem);
    }
  }

  #launch(server: Server): void {
    const pki = join(this.#scratch, 'store-pki');
    const all = this.#servers.map((each) => `${each.name}=${peerUrl(each)}`).join(',');
    const store = storeUrl([server, ...this.#servers.filter((other) => other !== server)], pki);
    const etcd = memberArgs(server, { directory: join(this.#scratch, server.name), pki });
    const api = [
      ...[join(dist, 'api/server/main.js'), '--store', store, '--pki-dir', join(this.#scratch, 'pki')],
      ...['--bind', server.address, '--port', String(port), '--advertise-address', server.address],
    ];
    server.children = [
      inside(server, 'etcd', [...etcd, `--initial-cluster=${all}`]),
      inside(server, process.execPath, api),
    ];
  }
}

/**
 * Runs a program in a server's network namespace. `nsenter` execs the program, so signals reach it directly.
 */
function inside({ name }: Server, command: string, args: readonly string[]): ChildProcess {
  return spawn('nsenter', [`--net=/run/netns/${name}`, command, ...args], { stdio: 'ignore' });
}

async function end({ children }: Server): Promise<void> {
  for (const child of children) {
    if (child.exitCode !== null || child.signalCode !== null) continue;
    const ended = once(child, 'exit');
    child.kill('SIGKILL');
    await ended;
  }
}

const urlOf = (address: string): string => `https://${address}:${port}`;

function ip(...args: string[]): void {
  execFileSync('ip', args, { stdio: ['ignore', 'ignore', 'inherit'] });
}

/** Runs `ip` and ignores errors, for cleaning up resources that may not exist. */
function tryIp(...args: string[]): void {
  try {
    execFileSync('ip', args, { stdio: 'ignore' });
  } catch {
    // The resource does not exist, so there is nothing to clean up.
  }
}
