/**
 * Who else is asked about a request before it is stored: webhooks and policies that somebody has set up. Almost all
 * requests concern none, and go on as if there were no such thing.
 */
import type { Operation } from '../../../kinds/admission/request-rules.ts';
import { names } from '../../../kinds/names.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import type { Call } from '../../call.ts';
import { writeParameters } from '../../http/parameters.ts';
import { componentNames, nodeNameOf } from '../../user.ts';
import { type BoundPolicy, checkPolicies, policiesFor } from './policies.ts';
import { isAsked } from './request-match.ts';
import { formsOf, type GroupVersionKind, namespaceOf, type Objects, type Subject } from './subject.ts';
import { changeByHooks, checkByHooks, type Hook, hooksIn } from './webhooks.ts';

interface Concerned {
  changing: readonly Hook[];
  policies: readonly BoundPolicy[];
  checking: readonly Hook[];
}

export class Review {
  readonly #subject: Subject;
  readonly #concerned: Concerned;

  constructor(subject: Subject, concerned: Concerned) {
    this.#subject = subject;
    this.#concerned = concerned;
  }

  /** The object as others want it; it is still to be validated. */
  async change(object: AnyObject, old?: AnyObject): Promise<AnyObject> {
    return (await changeByHooks(this.#concerned.changing, this.#subject, { object, old })) ?? object;
  }

  /** Throws ApiError when somebody is against it. */
  async check(object: AnyObject, old?: AnyObject): Promise<void> {
    await this.#check({ object, old });
  }

  /** The same for what cannot be changed: an object that goes, or what is asked for without being stored. */
  async checkFixed(objects: Objects): Promise<void> {
    await changeByHooks(this.#concerned.changing, this.#subject, objects);
    await this.#check(objects);
  }

  async #check(objects: Objects): Promise<void> {
    await checkPolicies(this.#concerned.policies, this.#subject, objects);
    await checkByHooks(this.#concerned.checking, this.#subject, objects);
  }
}

interface Details {
  name?: string | undefined;
  /** What a subresource takes that is not written as a part of the object. */
  part?: GroupVersionKind;
  /** It can be refused, and not be changed. */
  isFixed?: boolean;
}

const optionKinds = {
  CREATE: 'CreateOptions',
  UPDATE: 'UpdateOptions',
  DELETE: 'DeleteOptions',
  CONNECT: undefined,
};

/** Undefined when nobody is concerned. */
export function reviewOf(
  call: Call,
  operation: Operation,
  { name = call.path.name ?? '', part, isFixed = operation === 'DELETE' || part !== undefined }: Details = {},
): Review | undefined {
  const { cache } = call.backend;
  const changing = cache.kind(names.MutatingWebhookConfiguration).fact(hooksIn);
  const checking = cache.kind(names.ValidatingWebhookConfiguration).fact(hooksIn);
  const bindings = cache.kind(names.ValidatingAdmissionPolicyBinding).size;
  if (changing.length + checking.length + bindings === 0 || isExempt(call)) return undefined;
  const { dryRun } = writeParameters(call.query);
  const kind = optionKinds[operation];
  const dry = dryRun ? { dryRun: ['All'] } : {};
  const subject: Subject = {
    call,
    operation,
    isFixed,
    name,
    dryRun,
    forms: formsOf(call, part),
    namespace: namespaceOf(call, name),
    options: kind === undefined ? null : { kind, apiVersion: 'meta.k8s.io/v1', ...dry },
  };
  const concerned: Concerned = {
    changing: changing.filter(({ webhook }) => isAsked(webhook, subject)),
    policies: policiesFor(cache, subject),
    checking: checking.filter(({ webhook }) => isAsked(webhook, subject)),
  };
  return Object.values(concerned).some((each) => each.length > 0)
    ? new Review(subject, concerned)
    : undefined;
}

const components: readonly string[] = Object.values(componentNames);
const vital = new Set([names.Lease, names.Event, names.Node].map(({ plural }) => plural as string));

/**
 * A webhook that is down must not keep anybody from removing it, nor the cluster from running what would bring it back:
 * so nobody is asked about these configurations themselves, about what node agents write, and about the leases, events,
 * nodes and statuses that the cluster's own parts write.
 */
function isExempt({ served: { kind }, user, path: { subresource } }: Call): boolean {
  if (kind.group === names.MutatingWebhookConfiguration.group || nodeNameOf(user) !== undefined) return true;
  return components.includes(user.name) && (subresource === 'status' || vital.has(kind.plural));
}
