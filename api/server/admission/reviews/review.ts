/**
 * Dynamic admission control: runs the configured admission webhooks and policies before a
 * request is persisted. Most requests match none of them and skip this step entirely.
 */
import type { Operation } from '../../../kinds/admission/request-rules.ts';
import { names } from '../../../kinds/names.ts';
import type { Task } from '../../../kinds/resources.ts';
import { isDataTask } from '../../../kinds/storage/volume-names.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import type { Call } from '../../call.ts';
import { writeParameters } from '../../http/parameters.ts';
import { componentNames, nodeNameOf } from '../../user.ts';
import {
  type BoundMutatingPolicy,
  MutatingPolicies,
  mutatingPoliciesFor,
  namingPolicies,
} from './mutating-policies.ts';
import { Reinvocation } from './reinvocation.ts';
import { matchesRequest } from './request-match.ts';
import { formsOf, type GroupVersionKind, namespaceOf, type Objects, type Subject } from './subject.ts';
import { type BoundPolicy, checkPolicies, validatingPoliciesFor } from './validating-policies.ts';
import { type Hook, hooksIn, runMutatingWebhooks, runValidatingWebhooks } from './webhooks.ts';

interface MatchedAdmitters {
  mutating: readonly BoundMutatingPolicy[];
  changing: readonly Hook[];
  policies: readonly BoundPolicy[];
  checking: readonly Hook[];
}

export class Review {
  readonly #subject: Subject;
  readonly #concerned: MatchedAdmitters;
  #changers: ReadonlySet<string> = new Set();

  constructor(subject: Subject, concerned: MatchedAdmitters) {
    this.#subject = subject;
    this.#concerned = concerned;
  }

  /** Runs the mutating policies and webhooks, and returns the resulting object, which has not been validated yet. */
  async change(object: AnyObject, old?: AnyObject): Promise<AnyObject> {
    const changed = (await this.#change({ object, old })) ?? object;
    return this.#subject.call.served.kind.kind === names.Task.kind && isDataTask(object)
      ? withoutAddedContainers(changed as Task, object as Task)
      : changed;
  }

  /** Names the policies that have changed the object in a validation error. */
  explain(error: unknown): unknown {
    return namingPolicies(error, this.#changers);
  }

  /** Runs the validating policies and webhooks. Throws an ApiError if any of them denies the request. */
  async check(object: AnyObject, old?: AnyObject): Promise<void> {
    await this.#check({ object, old });
  }

  /**
   * Runs all admission webhooks and policies for a request that webhooks may reject but not modify. This
   * applies to deletions, and to subresource requests whose body is not stored, such as an Eviction.
   */
  async checkFixed(objects: Objects): Promise<void> {
    await this.#change(objects);
    await this.#check(objects);
  }

  /** Policies run before webhooks. A second round runs those that ask for it, if the object has changed since. */
  async #change({ object: given, old }: Objects): Promise<AnyObject | undefined> {
    const { mutating, changing } = this.#concerned;
    const { call } = this.#subject;
    const policies = new MutatingPolicies(mutating, this.#subject, old);
    this.#changers = policies.changers;
    const reinvocation = new Reinvocation<Hook>();
    let object = given;
    call.beforePolicies = undefined;
    for (const round of [0, 1]) {
      const hasPolicies = round === 0 ? mutating.length > 0 : policies.reinvocation.isNeeded;
      const mutated = object && hasPolicies ? await policies.run(object, round) : object;
      if (mutated !== object) {
        call.beforePolicies = given;
        reinvocation.noteChange();
      }
      object = await runMutatingWebhooks(changing, this.#subject, {
        object: mutated,
        old,
        round,
        reinvocation,
      });
      if (object !== mutated) policies.reinvocation.noteChange();
    }
    return object;
  }

  async #check(objects: Objects): Promise<void> {
    await checkPolicies(this.#concerned.policies, this.#subject, objects);
    await runValidatingWebhooks(this.#concerned.checking, this.#subject, objects);
  }
}

/** A copy or backup of a volume ends with its task, which an injected sidecar would keep running. */
function withoutAddedContainers(changed: Task, given: Task): Task {
  const own = new Set(
    [...given.spec.containers, ...(given.spec.initContainers ?? [])].map(({ name }) => name),
  );
  const spec = { ...changed.spec };
  for (const list of ['containers', 'initContainers'] as const)
    if (Array.isArray(spec[list])) spec[list] = spec[list].filter((container) => own.has(container?.name));
  return { ...changed, spec };
}

interface Details {
  name?: string | undefined;
  /**
   * The kind of the object that admission webhooks receive, if it is not the object named in the URL. For
   * example, webhooks receive an Eviction for `pods/eviction`, and PodExecOptions for `pods/exec`. Unset for
   * subresources that edit the stored object, such as `pods/status`.
   */
  part?: GroupVersionKind;
  /** Whether admission can only reject the request and not mutate it. */
  isFixed?: boolean;
}

const optionKinds = {
  CREATE: 'CreateOptions',
  UPDATE: 'UpdateOptions',
  DELETE: 'DeleteOptions',
  CONNECT: undefined,
};

/** Returns the webhooks and policies to run for a request, or undefined if none matches. */
export function reviewOf(
  call: Call,
  operation: Operation,
  { name = call.path.name ?? '', part, isFixed = operation === 'DELETE' || part !== undefined }: Details = {},
): Review | undefined {
  const { cache } = call.backend;
  const changing = cache.kind(names.MutatingWebhookConfiguration).fact(hooksIn);
  const checking = cache.kind(names.ValidatingWebhookConfiguration).fact(hooksIn);
  const bindings =
    cache.kind(names.ValidatingAdmissionPolicyBinding).size +
    cache.kind(names.MutatingAdmissionPolicyBinding).size;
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
  const concerned: MatchedAdmitters = {
    mutating: mutatingPoliciesFor(subject),
    changing: changing.filter(({ webhook }) => matchesRequest(webhook, subject)),
    policies: validatingPoliciesFor(subject),
    checking: checking.filter(({ webhook }) => matchesRequest(webhook, subject)),
  };
  return Object.values(concerned).some((each) => each.length > 0)
    ? new Review(subject, concerned)
    : undefined;
}

const components: readonly string[] = Object.values(componentNames);
const criticalResources = new Set(
  [names.Lease, names.Event, names.Node].map(({ plural }) => plural as string),
);

/**
 * Returns whether a request bypasses admission webhooks and policies. If a webhook is down, it must still be
 * possible to remove the webhook or restart its server. These requests are therefore exempt:
 *
 * - Writes to the admission configurations themselves.
 * - All writes by node agents.
 * - Writes by control plane components to Leases, Events, Nodes and status subresources.
 */
function isExempt({ served: { kind }, user, path: { subresource } }: Call): boolean {
  if (kind.group === names.MutatingWebhookConfiguration.group || nodeNameOf(user) !== undefined) return true;
  return components.includes(user.name) && (subresource === 'status' || criticalResources.has(kind.plural));
}
