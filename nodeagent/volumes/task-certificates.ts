/**
 * Provides the certificates that identify tasks. Tasks get them through the projected volume sources
 * `podCertificate` and `clusterTrustBundle`. Private keys are generated on the node and written only to the
 * task's tmpfs. A certificate is renewed well before it expires. It is also renewed when a new Service
 * selects the task.
 */
import { serviceCaConfigMap } from '../../api/kinds/certificates/certificate-names.ts';
import { ConfigMap, type Service } from '../../api/kinds/resources.ts';
import { serviceHosts, serviceSigner, taskHost } from '../../api/kinds/tasks/service-identity.ts';
import type { ProjectedSource } from '../../api/kinds/tasks/volume-types/file-sources.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { readCertificate, renewalMs, validityOf } from '../../api/meta/certificates/certificate.ts';
import { type IssuedCertificate, requestCertificate } from '../../client/access/certificate-request.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import type { TaskRecord } from '../task/task-record.ts';

type PodCertificateOptions = Pick<
  NonNullable<ProjectedSource['podCertificate']>,
  'signerName' | 'keyType' | 'maxExpirationSeconds'
>;

export interface TaskCertificateOptions {
  client: Pick<Client, 'create' | 'get'>;
  clock: Clock;
  /** Returns the Services in a namespace. */
  services: (namespace: string) => readonly Service[];
}

interface CachedCertificate {
  issued: Promise<IssuedCertificate>;
  requestedMs: number;
  renewMs: number;
  /** The certificate's DNS names. Unset until it has been issued. */
  names?: readonly string[];
}

/**
 * The delay before the agent requests a task's certificate again. It does so if the request failed, or if the
 * issued certificate lacks the DNS name of a newly created Service.
 */
const pauseMs = 30_000;
const rootLifeMs = 300_000;

export class TaskCertificates {
  readonly #options: TaskCertificateOptions;
  readonly #held = new Map<string, CachedCertificate>();
  #root: { pem: string; untilMs: number } | undefined;

  constructor(options: TaskCertificateOptions) {
    this.#options = options;
  }

  /**
   * Returns the task's certificate and key. They come from the cache or are newly issued. Throws if a
   * certificate cannot be issued.
   */
  credential(
    { uid, task }: Pick<TaskRecord, 'uid' | 'task'>,
    requested: PodCertificateOptions,
  ): Promise<IssuedCertificate> {
    if (requested.signerName !== serviceSigner)
      throw new Error(`unsupported podCertificate signerName ${requested.signerName}; use ${serviceSigner}`);
    if (requested.keyType !== 'ECDSAP256')
      throw new Error(`unsupported podCertificate keyType ${requested.keyType}; use ECDSAP256`);
    const nowMs = this.#options.clock.monotonicMs();
    const key = `${uid} ${requested.maxExpirationSeconds}`;
    const known = this.#held.get(key);
    if (known && nowMs < known.renewMs && !this.#lacksName(known, task)) return known.issued;
    for (const [other, { renewMs }] of this.#held) if (renewMs < nowMs - rootLifeMs) this.#held.delete(other);
    const held: CachedCertificate = {
      issued: this.#request(task, requested),
      requestedMs: nowMs,
      renewMs: Number.POSITIVE_INFINITY,
    };
    this.#held.set(key, held);
    held.issued.then(
      ({ certPem }) => this.#note(held, certPem),
      () => {
        held.renewMs = this.#options.clock.monotonicMs() + pauseMs;
      },
    );
    return held.issued;
  }

  /** Returns the signer's CA certificate as PEM. Throws ApiError NotFound for an unknown signer. */
  async root(record: Pick<TaskRecord, 'uid' | 'task'>, signerName: string | undefined): Promise<string> {
    if (signerName !== serviceSigner)
      throw new ApiError(
        'NotFound',
        `unknown clusterTrustBundle signerName ${signerName}; use ${serviceSigner}`,
      );
    const { client, clock } = this.#options;
    const nowMs = clock.monotonicMs();
    if (this.#root && nowMs < this.#root.untilMs) return this.#root.pem;
    const read = async () =>
      (await client.get(ConfigMap, serviceCaConfigMap).catch(undefinedIfNotFound))?.data?.['ca.crt'];
    let pem = await read();
    if (!pem) {
      // The CA certificate was not found. The signer creates its CA only when it signs its first certificate,
      // so request a certificate and then read the CA certificate again.
      await this.credential(record, { signerName, keyType: 'ECDSAP256', maxExpirationSeconds: 86_400 });
      pem = await read();
    }
    if (!pem) throw new Error(`the CA certificate of signer ${signerName} is not available yet`);
    this.#root = { pem, untilMs: nowMs + rootLifeMs };
    return pem;
  }

  #request(
    task: TaskRecord['task'],
    { maxExpirationSeconds: seconds }: PodCertificateOptions,
  ): Promise<IssuedCertificate> {
    const { client, clock } = this.#options;
    const usages = ['digital signature', 'client auth', 'server auth'];
    const wanted = { signer: serviceSigner, commonName: 'task', hosts: [taskHost(task)], usages, seconds };
    return requestCertificate(client, wanted, { clock });
  }

  #note(held: CachedCertificate, certPem: string): void {
    const { clock } = this.#options;
    const certificate = readCertificate(certPem);
    held.names = (certificate.subjectAltName ?? '').split(', ').map((name) => name.replace(/^DNS:/, ''));
    held.renewMs = clock.monotonicMs() + renewalMs(validityOf(certificate)) - clock.now();
  }

  #lacksName({ names, requestedMs }: CachedCertificate, task: TaskRecord['task']): boolean {
    const { clock, services } = this.#options;
    if (!names || clock.monotonicMs() < requestedMs + pauseMs) return false;
    return serviceHosts(task, services(task.metadata.namespace ?? '')).some((host) => !names.includes(host));
  }
}
