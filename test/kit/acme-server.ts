/** A real ACME certificate authority on loopback: Pebble, with its own DNS server. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createCertificateAuthority, issueCertificate } from '../../api/server/access/pki.ts';
import { eventually } from './eventually.ts';
import { freePorts } from './free-port.ts';

export interface AcmeServerOptions {
  /** The port to which the CA sends HTTP-01 challenges. */
  httpPort: number;
  /** The address that every host name resolves to. */
  address?: string;
  /** External account binding keys by key ID, in base64url. If any are set, the CA requires one. */
  customers?: Record<string, string>;
  environment?: Record<string, string>;
}

export class AcmeServer {
  readonly directory: string;
  /** The PEM certificate of the CA that signed the ACME server's own TLS certificate. */
  readonly ca: string;
  readonly #processes: ChildProcess[];
  readonly #files: string;
  readonly #dnsManagement: number;

  private constructor(options: {
    port: number;
    ca: string;
    processes: ChildProcess[];
    files: string;
    dnsManagement: number;
  }) {
    this.directory = `https://127.0.0.1:${options.port}/dir`;
    this.ca = options.ca;
    this.#processes = options.processes;
    this.#files = options.files;
    this.#dnsManagement = options.dnsManagement;
  }

  static async start({
    httpPort,
    address = '127.0.0.1',
    customers = {},
    environment = {},
  }: AcmeServerOptions): Promise<AcmeServer> {
    const [port = 0, dns = 0, dnsManagement = 0, unused = 0] = await freePorts(4);
    const files = await mkdtemp(join(tmpdir(), 'gantry-test-acme-'));
    const authority = await createCertificateAuthority();
    const { certPem, keyPem } = await issueCertificate(authority, {
      commonName: 'acme',
      hosts: ['127.0.0.1'],
      usage: 'server',
      days: 1,
    });
    const pebble = {
      listenAddress: `127.0.0.1:${port}`,
      certificate: join(files, 'cert.pem'),
      privateKey: join(files, 'key.pem'),
      httpPort,
      tlsPort: unused,
      externalAccountBindingRequired: Object.keys(customers).length > 0,
      externalAccountMACKeys: customers,
    };
    await writeFile(pebble.certificate, certPem);
    await writeFile(pebble.privateKey, keyPem);
    await writeFile(join(files, 'config.json'), JSON.stringify({ pebble }));
    const at = (number: number): string => `127.0.0.1:${number}`;
    const dnsFlags = { dns01: at(dns), management: at(dnsManagement), defaultIPv4: address };
    const off = ['http01', 'https01', 'tlsalpn01', 'defaultIPv6'].map((flag) => `-${flag}=`);
    const processes = [
      spawn(
        'pebble-challtestsrv',
        [...off, ...Object.entries(dnsFlags).map(([flag, value]) => `-${flag}=${value}`)],
        { stdio: 'ignore' },
      ),
      spawn('pebble', ['-config', join(files, 'config.json'), '-dnsserver', at(dns)], {
        env: { ...process.env, PEBBLE_VA_NOSLEEP: '1', ...environment },
        stdio: 'ignore',
      }),
    ];
    for (const each of [port, dnsManagement])
      await eventually(`a listener at ${each}`, () => isListening(each));
    return new AcmeServer({ port, ca: authority.certPem, processes, files, dnsManagement });
  }

  /** The management URL of the DNS server. `POST /set-txt` and `/clear-txt` change TXT records. */
  get dnsUrl(): string {
    return `http://127.0.0.1:${this.#dnsManagement}`;
  }

  async stop(): Promise<void> {
    const ended = this.#processes.map((each) => new Promise((resolve) => each.once('exit', resolve)));
    for (const each of this.#processes) each.kill();
    await Promise.all(ended);
    await rm(this.#files, { recursive: true, force: true });
  }
}

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => resolve(true));
    socket.once('error', () => resolve(false)).once('connect', () => socket.destroy());
  });
}
