/**
 * Gives tasks in-cluster API access: the server address, the CA certificate and a service account token,
 * where Kubernetes clients expect them. The agent requests tokens bound to the task, and renews them at 80%
 * of their lifetime.
 */
import {
  apiAccessPath,
  apiVersionOf,
  defaultAccount,
  names,
  rootCertificates,
} from '../../api/kinds/names.ts';
import type { TaskSpec } from '../../api/kinds/tasks/task.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { VolumeMount } from '../../api/kinds/tasks/task-volume-mounts.ts';
import type { Volume } from '../../api/kinds/tasks/task-volumes.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { bareHost } from '../../lib/ip-address.ts';
import type { Cgroups } from '../cgroup/control-groups.ts';
import type { TaskRecord } from '../task/task-record.ts';

/**
 * The projected volume that holds the service account token, as in Kubernetes. Its name contains underscores.
 * Underscores are not allowed in the names of a task's own volumes, so the names never collide.
 */
export const apiAccessVolume: Volume = {
  name: 'kube_api_access',
  projected: {
    defaultMode: 0o644,
    sources: [
      { serviceAccountToken: { path: 'token', expirationSeconds: 3600 } },
      { configMap: { name: rootCertificates } },
      { downwardAPI: { items: [{ path: 'namespace', fieldRef: { fieldPath: 'metadata.namespace' } }] } },
    ],
  },
};

/**
 * Reports whether a task gets the service account volume. The task must specify a service account and must
 * not disable automountServiceAccountToken. The node must also support mounts.
 */
export function hasApiAccess(
  {
    apiAccess,
    cgroups,
    isRootless = false,
  }: { apiAccess?: ApiAccess; cgroups?: Cgroups; isRootless?: boolean },
  {
    serviceAccountName,
    automountServiceAccountToken = true,
  }: Pick<TaskSpec, 'serviceAccountName' | 'automountServiceAccountToken'>,
): boolean {
  const isWanted = serviceAccountName !== undefined && automountServiceAccountToken;
  return isWanted && apiAccess !== undefined && (cgroups !== undefined || isRootless);
}

/**
 * Returns the service account mount for a container, unless the container already mounts something at that
 * path.
 */
export function apiAccessMounts({ volumeMounts = [] }: Pick<Container, 'volumeMounts'>): VolumeMount[] {
  const isTaken = volumeMounts.some((mount) => mount.mountPath === apiAccessPath);
  return isTaken ? [] : [{ name: apiAccessVolume.name, mountPath: apiAccessPath, readOnly: true }];
}

export interface TokenOptions {
  audience?: string;
  expirationSeconds: number;
}

interface CachedToken {
  taskUid: string;
  token: Promise<string>;
  /** Requests a new service account token with the same audience and lifetime as the cached token. */
  requestToken: () => Promise<string>;
  renewMs: number;
}

export interface ApiAccessOptions {
  client: Pick<Client, 'raw'>;
  /**
   * `server` is the base URL of the API server, and `certificateAuthority` is the PEM certificate of its CA.
   */
  server: string;
  certificateAuthority: string;
  clock: Clock;
}

export class ApiAccess {
  /**
   * The data that tasks get when they mount the `kube-root-ca.crt` ConfigMap, which they use to verify the
   * API server. The agent already has the CA certificate, so it builds this data itself and does not fetch
   * the ConfigMap.
   */
  rootCertificates: ReadonlyMap<string, Buffer>;
  readonly variables: Readonly<Record<string, string>>;
  readonly #client: ApiAccessOptions['client'];
  readonly #clock: Clock;
  readonly #held = new Map<string, CachedToken>();

  constructor({ client, server, certificateAuthority, clock }: ApiAccessOptions) {
    this.#client = client;
    this.#clock = clock;
    this.rootCertificates = new Map([['ca.crt', Buffer.from(certificateAuthority)]]);
    const { hostname, port } = new URL(server);
    const number = port === '' ? '443' : port;
    this.variables = {
      KUBERNETES_SERVICE_HOST: bareHost(hostname),
      KUBERNETES_SERVICE_PORT: number,
      KUBERNETES_SERVICE_PORT_HTTPS: number,
    };
  }

  /**
   * Replaces the CA certificate (ca.crt) that tasks use to verify the API server. Tasks get it at the next
   * refresh of their volumes.
   */
  trust(certificateAuthority: string): void {
    this.rootCertificates = new Map([['ca.crt', Buffer.from(certificateAuthority)]]);
  }

  /**
   * Renews all cached service account tokens. Tasks get the new tokens at the next refresh of their volumes.
   * Throws ApiError if the API server is unreachable. Tokens that were not renewed then stay in the cache.
   */
  async renewTokens(): Promise<void> {
    for (const [key, held] of [...this.#held]) {
      try {
        held.token = Promise.resolve(await held.requestToken());
      } catch (error) {
        // NotFound, Conflict and Forbidden mean that the task or its service account no longer exists. In
        // that case, drop the cached token.
        if (!hasReason(error, 'NotFound', 'Conflict', 'Forbidden')) throw error;
        this.#held.delete(key);
      }
    }
  }

  /**
   * Returns a cached or new service account token. Throws ApiError if the request is denied or the API server
   * is unreachable.
   */
  token({ uid, task }: Pick<TaskRecord, 'uid' | 'task'>, tokenOptions: TokenOptions): Promise<string> {
    const nowMs = this.#clock.monotonicMs();
    for (const [key, { renewMs }] of this.#held) if (renewMs <= nowMs) this.#held.delete(key);
    const key = JSON.stringify([uid, tokenOptions.audience, tokenOptions.expirationSeconds]);
    const known = this.#held.get(key);
    if (known) return known.token;
    const requestToken = (): Promise<string> => this.#requestToken(task, tokenOptions);
    const token = requestToken();
    this.#held.set(key, {
      taskUid: uid,
      token,
      requestToken,
      renewMs: nowMs + tokenOptions.expirationSeconds * 800,
    });
    token.catch(() => this.#held.delete(key));
    return token;
  }

  /** Drops the cached tokens of a task that has left the node. */
  forget(uid: string): void {
    for (const [key, { taskUid }] of this.#held) if (taskUid === uid) this.#held.delete(key);
  }

  async #requestToken(
    { metadata, spec }: TaskRecord['task'],
    { audience, expirationSeconds }: TokenOptions,
  ): Promise<string> {
    const { namespace = '', name, uid } = metadata;
    const account = spec.serviceAccountName ?? defaultAccount;
    const body = {
      apiVersion: 'authentication.k8s.io/v1',
      kind: 'TokenRequest',
      spec: {
        audiences: audience === undefined ? [] : [audience],
        expirationSeconds,
        boundObjectRef: { apiVersion: apiVersionOf(names.Pod), kind: names.Pod.kind, name, uid },
      },
    };
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`;
    const answer = (await this.#client.raw(path, { method: 'POST', body })) as { status: { token: string } };
    return answer.status.token;
  }
}
