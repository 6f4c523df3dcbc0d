/**
 * The certificates controller issues and renews the TLS Secrets of Ingresses that request automatic
 * certificates. It uses an ACME server if the operator has configured one, and the cluster's own CA
 * otherwise.
 *
 * Invariants: a user-created Secret is never modified, and every attempt is recorded (attempt.ts) before the
 * ACME server is contacted.
 */
import { acmeRecord, certificateStatusAnnotation } from '../../api/kinds/certificates/certificate-names.ts';
import { ConfigMap, Ingress, IngressClass, Secret, Task } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { keyOf, splitKey, timestamp } from '../../api/meta/object-meta.ts';
import type { ObjectKey } from '../../client/client.ts';
import { type Caches, controller, type ReconcileContext, type Result } from '../../client/controller.ts';
import { messageOf } from '../../lib/errors.ts';
import { tlsData } from '../certificate-signer/cluster-authority.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import { isAutomatic, secretsOf, servedIngresses } from '../ingress/decide-routes.ts';
import { Accounts } from './account.ts';
import { Refusal } from './acme/refusal.ts';
import {
  type Attempt,
  attemptKey,
  attemptSuffix,
  attemptType,
  pauseAfter,
  readAttempt,
  writeAttempt,
} from './attempt.ts';
import { decideCertificate, isSame, issuerAnnotation, ownIssuer, type Verdict } from './decide.ts';
import { type AcmeWork, type CertificateOptions, obtainByAcme, whyNotProvable } from './obtain.ts';
import { type OwnAuthority, openOwnAuthority, signForHosts } from './own-authority.ts';
import { type AcmeSettings, settingsIn } from './settings.ts';
import { newKey, requestFor } from './signing-request.ts';
import { dayOf, type Standing, standingOf, textOf, writeStanding } from './standing.ts';
import { type Asker, unknownWish, type WantedCertificate, wantedCertificate } from './wanted-certificate.ts';

/** The maximum requeue delay. Longer delays are not reliable, because the wall clock may jump. */
const longestLookMs = 3_600_000;
const soonMs = 10_000;
/**
 * The requeue delay when no host is usable. A conflicting Ingress or Secret may be deleted in the meantime.
 */
const laterMs = 60_000;

export const certificatesController = (options: CertificateOptions = {}) => {
  const keeper = new CertificateKeeper(options);
  const everyKey = (_object: unknown, { cache }: Caches) =>
    cache(Ingress).list().filter(isAutomatic).flatMap(secretsOf);
  const isTold = ({ metadata }: Ingress): boolean =>
    metadata.annotations?.[certificateStatusAnnotation] !== undefined;
  return controller(Secret)
    .when(({ object: { type } }) => type === 'kubernetes.io/tls')
    .watches(
      Secret,
      ({ metadata }) => [keyOf({ metadata }).slice(0, -attemptSuffix.length)],
      ({ type, object }) => type === 'deleted' && object.type === attemptType,
    )
    .watches(Ingress, secretsOf, (change) =>
      [change.object, ...(change.type === 'updated' ? [change.old] : [])].some(
        (each) => isAutomatic(each) || isTold(each),
      ),
    )
    .watches(IngressClass, everyKey)
    .watches(ConfigMap, everyKey, ({ object }) => keyOf(object) === keyOf({ metadata: acmeRecord }))
    .reads(Task)
    .options({ name: 'certificates', concurrency: 8, timeoutMs: 15 * 60_000, gatherMs: 100 })
    .reconcileKey((key, context) => keeper.keep(key, context));
};

/**
 * The issuer of a certificate: the cluster's own CA or an ACME server. `id` is the value recorded on the
 * Secret.
 */
type Issuer = { id: string; own: OwnAuthority } | { id: string; settings: AcmeSettings };

interface Job {
  key: string;
  wanted: WantedCertificate;
  issuer: Issuer;
  context: ReconcileContext;
}

class CertificateKeeper {
  readonly #options: CertificateOptions;
  readonly #accounts = new Accounts();
  /**
   * The last reported status of each Secret. An Ingress's annotation combines the statuses of all its
   * Secrets.
   */
  readonly #standings = new Map<string, Standing>();

  constructor(options: CertificateOptions) {
    this.#options = options;
  }

  async keep(key: string, context: ReconcileContext): Promise<Result | undefined> {
    const { cache } = context;
    const served = servedIngresses({ ingresses: cache(Ingress).list(), classes: cache(IngressClass).list() });
    const wanted = wantedCertificate(key, served);
    if (!wanted) return this.#letGo(key, context);
    const { asker, hosts, problem } = wanted;
    if (problem) await this.#complain(key, { asker, reason: 'CertificateWaits', message: problem }, context);
    if (hosts.length === 0) return { requeueAfterMs: laterMs };
    const settings = settingsIn(cache(ConfigMap).get(keyOf({ metadata: acmeRecord })));
    if (settings && 'problem' in settings) {
      await this.#complain(key, { asker, reason: 'CertificateWaits', message: settings.problem }, context);
      return { requeueAfterMs: longestLookMs };
    }
    const own = settings ? undefined : await openOwnAuthority(context);
    const issuer: Issuer = own ? { id: own.id, own } : { id: settings!.directory, settings: settings! };
    return this.#bring({ key, wanted, issuer, context });
  }

  async #bring(job: Job): Promise<Result | undefined> {
    const { key, context } = job;
    const { cache, client } = context;
    const [secretKey, orderKey] = [splitKey(key), attemptKey(key)];
    const known = decide(job, {
      secret: cache(Secret).get(key),
      attempt: readAttempt(cache(Secret).get(orderKey)),
    });
    if (known.type !== 'obtain') return this.#tell(job, known);
    // Read from the API server before ordering: the cache may miss the last attempt, and ACME servers enforce
    // rate limits.
    const read = (at: ObjectKey) => client.get(Secret, at).catch(undefinedIfNotFound);
    const [secret, attempt] = [await read(secretKey), readAttempt(await read(orderKey))];
    const verdict = decide(job, { secret, attempt });
    if (verdict.type !== 'obtain') return this.#tell(job, verdict);
    return this.#obtain(job, { secret, attempt, untilMs: verdict.untilMs });
  }

  async #obtain(
    job: Job,
    {
      secret,
      attempt,
      untilMs,
    }: { secret: Secret | undefined; attempt: Attempt | undefined; untilMs: number | undefined },
  ): Promise<Result | undefined> {
    const { key, issuer, context, wanted } = job;
    const { asker, hosts } = wanted;
    const { clock, client, events } = context;
    if ('own' in issuer) {
      const keyPem = await newKey();
      const certificate = await signForHosts(await requestFor(hosts, keyPem), issuer.own, clock.now());
      return this.#store(job, { secret, certificate, keyPem });
    }
    const work: AcmeWork = {
      ...this.#options,
      secret: key,
      asker,
      accounts: this.#accounts,
      settings: issuer.settings,
    };
    const obstacle = await whyNotProvable(hosts, work, context);
    if (obstacle) {
      await this.#complain(key, { asker, reason: 'CertificateWaits', message: obstacle, untilMs }, context);
      return { requeueAfterMs: soonMs };
    }
    const before = attempt && isSame(attempt, { hosts, issuer: issuer.id }) ? attempt : undefined;
    const failures = (before?.failures ?? 0) + 1;
    const begun: Attempt = {
      hosts,
      issuer: issuer.id,
      key: before?.key ?? (await newKey()),
      order: before?.order,
      triedMs: clock.now(),
      pauseMs: pauseAfter(failures),
      failures,
    };
    await writeAttempt(client, key, begun);
    const asking = `requesting a certificate for ${hosts.join(', ')} from ${new URL(issuer.id).host}`;
    await this.#show(
      key,
      { asker, ...standingOf('waiting', asking, { untilMs, nowMs: clock.now() }) },
      context,
    );
    try {
      const certificate = await obtainByAcme(begun, work, context);
      return await this.#store(job, { secret, certificate, keyPem: begun.key });
    } catch (error) {
      const pauseMs = pauseAfter(failures, error instanceof Refusal ? error.retryAfterMs : undefined);
      const message = `${new URL(issuer.id).host}: ${messageOf(error)}`;
      const { order: _ended, ...rest } = begun;
      await writeAttempt(client, key, { ...rest, pauseMs, message });
      const again = timestamp(begun.triedMs + pauseMs);
      events.record(asker.object, {
        type: 'Warning',
        reason: 'CertificateFailed',
        message: `failed to obtain certificate ${nameOf(key)} for ${hosts.join(', ')}: ${message}; retrying at ${again} (delete Secret ${attemptKey(key).name} to retry now)`,
      });
      return this.#tell(job, {
        type: 'wait',
        tryMs: begun.triedMs + pauseMs,
        message,
        ...(untilMs === undefined ? {} : { untilMs }),
      });
    }
  }

  async #store(
    job: Job,
    { secret, certificate, keyPem }: { secret: Secret | undefined; certificate: string; keyPem: string },
  ): Promise<Result | undefined> {
    const { key, issuer, context, wanted } = job;
    const { client, events } = context;
    const { namespace, name } = splitKey(key);
    const data = tlsData({ certificate, key: keyPem });
    const annotations = { ...secret?.metadata.annotations, [issuerAnnotation]: issuer.id };
    const made = secret
      ? await client.update(Secret, { ...secret, metadata: { ...secret.metadata, annotations }, data })
      : await client.create(Secret, {
          metadata: { namespace, name, annotations },
          type: 'kubernetes.io/tls',
          data,
        });
    await ignoringChanges(() => client.delete(Secret, attemptKey(key)));
    const verdict = decide(job, { secret: made, attempt: undefined });
    const ends =
      'untilMs' in verdict && verdict.untilMs !== undefined ? `, valid until ${dayOf(verdict.untilMs)}` : '';
    const hint = 'own' in issuer ? ' (see "gantry certificate root")' : '';
    events.record(wanted.asker.object, {
      type: 'Normal',
      reason: 'CertificateIssued',
      message: `Secret ${name} now has a certificate for ${wanted.hosts.join(', ')}, issued by ${signerOf(issuer.id)}${hint}${ends}`,
    });
    return this.#tell(job, verdict);
  }

  /** Reports the certificate's status on the Ingress, and returns when to reconcile again. */
  async #tell({ key, wanted, context }: Job, verdict: Verdict): Promise<Result | undefined> {
    const { asker, problem } = wanted;
    const nowMs = context.clock.now();
    const name = nameOf(key);
    if (verdict.type === 'obtain') return { requeueAfterMs: soonMs };
    if (verdict.type === 'theirs') {
      const message = `Secret ${name} is not managed by Gantry and will not be overwritten; to get an automatic certificate, delete it or use another secretName`;
      await this.#complain(
        key,
        { asker, reason: 'SecretExists', message, untilMs: verdict.untilMs },
        context,
      );
      return { requeueAfterMs: longestLookMs };
    }
    if (verdict.type === 'good') {
      const message = `${name} issued by ${signerOf(verdict.signedBy)}, renewal due ${dayOf(verdict.renewMs)}${problem ? `; ${problem}` : ''}`;
      await this.#show(key, { asker, short: `until ${dayOf(verdict.untilMs)}`, message }, context);
      return { requeueAfterMs: Math.min(longestLookMs, verdict.renewMs - nowMs) };
    }
    const message = `${name}: ${verdict.message}; retrying at ${timestamp(verdict.tryMs)}`;
    await this.#show(
      key,
      { asker, ...standingOf('failed', message, { untilMs: verdict.untilMs, nowMs }) },
      context,
    );
    return { requeueAfterMs: Math.max(1, Math.min(longestLookMs, verdict.tryMs - nowMs)) };
  }

  /**
   * Reports a problem in the Ingress's status annotation, and records a Warning event unless the message is
   * unchanged.
   */
  async #complain(
    key: string,
    {
      asker,
      reason,
      message,
      untilMs,
    }: { asker: Asker; reason: string; message: string; untilMs?: number | undefined },
    context: ReconcileContext,
  ): Promise<void> {
    const standing = standingOf('waiting', message, { untilMs, nowMs: context.clock.now() });
    if (this.#standings.get(key)?.message !== standing.message)
      context.events.record(asker.object, { type: 'Warning', reason, message });
    await this.#show(key, { asker, ...standing }, context);
  }

  async #show(
    key: string,
    { asker, ...standing }: { asker: Asker } & Standing,
    context: ReconcileContext,
  ): Promise<void> {
    this.#standings.set(key, standing);
    const ingress = context.cache(Ingress).get(keyOf(asker.object)) ?? (asker.object as Ingress);
    const standings = [...new Set(secretsOf(ingress))].map((each) => this.#standings.get(each));
    // After a restart, wait until the Ingress's other Secrets have been reconciled too, which happens
    // shortly.
    if (standings.every((each) => each !== undefined))
      await writeStanding({ ...asker, object: ingress }, textOf(standings), context);
  }

  /**
   * Cleans up when no Ingress needs the certificate any more. The Secret is retained, so that a recreated
   * Ingress can use it immediately.
   */
  async #letGo(key: string, context: ReconcileContext): Promise<Result | undefined> {
    const { cache, client, clock, events } = context;
    this.#standings.delete(key);
    for (const object of cache(Ingress).list(splitKey(key).namespace)) {
      if (isAutomatic(object) || !secretsOf(object).includes(key)) continue;
      const wish = unknownWish(object);
      if (wish) events.record(object, { type: 'Warning', reason: 'BadAnnotation', message: wish });
      await writeStanding({ resource: Ingress, object }, undefined, context);
    }
    const orderKey = attemptKey(key);
    const attempt = readAttempt(cache(Secret).get(orderKey));
    if (!attempt) return undefined;
    const leftMs = attempt.triedMs + attempt.pauseMs - clock.now();
    if (leftMs > 0) return { requeueAfterMs: leftMs };
    return ignoringChanges(() => client.delete(Secret, orderKey));
  }
}

function decide(
  { wanted, issuer, context }: Job,
  found: { secret: Secret | undefined; attempt: Attempt | undefined },
): Verdict {
  return decideCertificate({ hosts: wanted.hosts, issuer: issuer.id, ...found, nowMs: context.clock.now() });
}

function signerOf(issuer: string): string {
  if (issuer.startsWith(ownIssuer)) return "the cluster's ingress CA";
  return URL.canParse(issuer) ? new URL(issuer).host : issuer;
}

const nameOf = (key: string): string => splitKey(key).name;
