/** The names, addresses and files of one store, as the manifests set them. */
import { readFileSync } from 'node:fs';
import { Etcd } from './etcd.ts';
import { GrpcClient } from './grpc.ts';
import { IndexCipher } from './index-cipher.ts';

export type Protection = 'basic' | 'full';

/** What the helper of an index member tells the other helpers. */
export interface MemberState {
  protection: Protection;
  /** Whether the member's volume has never been part of a working index. */
  isNew: boolean;
}

export const ports = {
  helper: 2377,
  proxy: 2378,
  localClient: 2379,
  peer: 2380,
  tlsPeer: 2381,
  tlsClient: 2382,
  filer: 8888,
  dataGrpc: 18080,
  master: 9333,
} as const;

/** The first file has both the task's key and its certificate, so that a renewal replaces them at once. */
export const tlsFiles = { identity: '/etc/seaweedfs/tls.pem', ca: '/etc/seaweedfs/ca.crt' } as const;

function readTlsFiles(): Record<'key' | 'cert' | 'ca', Buffer> {
  const identity = readFileSync(tlsFiles.identity);
  return { key: identity, cert: identity, ca: readFileSync(tlsFiles.ca) };
}

export class Store {
  readonly name: string;
  readonly namespace: string;
  readonly protection: Protection;
  readonly cipher: IndexCipher;
  readonly members: string[];
  /** The name of the headless Service, which is in the certificate of every task of the store. */
  readonly peersHost: string;

  constructor({ STORE, NAMESPACE, PROTECTION, PEERS, INDEX_KEY }: NodeJS.ProcessEnv) {
    this.name = STORE!;
    this.namespace = NAMESPACE!;
    this.protection = PROTECTION as Protection;
    this.cipher = new IndexCipher(INDEX_KEY!, this.protection === 'full');
    this.members = [0, 1, 2].map((index) => `${this.name}-index-${index}`);
    this.peersHost = PEERS!;
  }

  plainUrl(member: string, port: number): string {
    return `http://${member}.${this.peersHost}:${port}`;
  }

  /** A task's certificate has only the names of Services, so each member has a Service of its own. */
  tlsUrl(member: string, port: number): string {
    return `https://${member}.${this.namespace}.svc.cluster.local:${port}`;
  }

  etcdOf(member: string): Etcd {
    return new Etcd(new GrpcClient(this.tlsUrl(member, ports.tlsClient), readTlsFiles));
  }

  /** `address` is the one under which the masters know the server. */
  dataServerAt(address: string): GrpcClient {
    const place = address.replace(/\d+$/, String(ports.dataGrpc));
    return this.protection === 'full'
      ? new GrpcClient(`https://${place}`, () => ({ ...readTlsFiles(), servername: this.peersHost }))
      : new GrpcClient(`http://${place}`);
  }

  stateOf(member: string): Promise<MemberState> {
    return fetchJson(`${this.plainUrl(member, ports.helper)}/state`, 4000);
  }

  /** A state is undefined if its member is down, or still runs a template that had no helper. */
  statesOf(members: readonly string[]): Promise<(MemberState | undefined)[]> {
    return Promise.all(members.map((member) => this.stateOf(member).catch(() => undefined)));
  }

  async haveAllMembersSwitched(): Promise<boolean> {
    const states = await this.statesOf(this.members);
    return states.every((state) => state?.protection === this.protection);
  }

  raise(parameter: string): string {
    return `raise it with 'gantry app sync ${this.name} -n ${this.namespace} --set ${parameter}=...'`;
  }
}

export async function fetchJson<T>(url: string, timeoutMs: number, init: RequestInit = {}): Promise<T> {
  const response = await fetch(url, { ...init, signal: AbortSignal.timeout(timeoutMs) });
  if (!response.ok) throw new Error(`${url}: HTTP ${response.status} ${await response.text()}`);
  return (await response.json()) as T;
}

/** Returns the first of the members that reaches a quorum, if any does. */
export function withQuorum(members: readonly Etcd[]): Promise<Etcd | undefined> {
  return Promise.any(members.map((etcd) => etcd.members().then(() => etcd))).catch(() => undefined);
}
