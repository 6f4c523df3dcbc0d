/**
 * Runs MutatingAdmissionPolicies, in the order of their names, once for each binding and each of the binding's
 * parameter objects.
 *
 * Invariant: all work for one binding and one request shares a budget, whatever the number of parameter objects and
 * mutations, and other requests get their turn between its steps.
 */
import { messageOf } from '../../../../lib/errors.ts';
import { TimeSlice } from '../../../../lib/in-turns.ts';
import { sameJson } from '../../../../lib/json.ts';
import { getOrCreate } from '../../../../lib/maps.ts';
import {
  expressionOf,
  type MutatingAdmissionPolicy,
  type Mutation,
} from '../../../kinds/admission/mutating-admission-policy.ts';
import { CelBudget, chargeForValue } from '../../../kinds/custom/cel-budget.ts';
import { names } from '../../../kinds/names.ts';
import { ApiError, hasReason, maxCauses } from '../../../meta/api-error.ts';
import { type AnyObject, keyOf } from '../../../meta/object-meta.ts';
import { turnFor } from '../../access/request-turns.ts';
import { invalidError } from '../../schema/field-errors.ts';
import {
  type Bound,
  boundForm,
  boundPolicies,
  type CompiledPolicy,
  compilePolicy,
} from './bound-policies.ts';
import { policyVariablesOf, variablesOf } from './cel-variables.ts';
import { type CelVariables, Evaluation, type Expression } from './evaluation.ts';
import { mutated, UndecodableObject } from './mutation.ts';
import { paramsOf } from './policy-params.ts';
import { Reinvocation } from './reinvocation.ts';
import { compiled } from './request-match.ts';
import { ShownObject } from './shown-object.ts';
import type { Form, Subject } from './subject.ts';
import { Denial, internalError } from './webhook-response.ts';

interface Policy extends CompiledPolicy {
  mutations: readonly (Expression & Mutation)[];
  isReinvocable: boolean;
}

export type BoundMutatingPolicy = Bound<Policy>;

export function mutatingPoliciesFor(subject: Subject): BoundMutatingPolicy[] {
  if (subject.operation === 'DELETE') return [];
  return boundPolicies(subject, {
    policyKind: names.MutatingAdmissionPolicy,
    bindingKind: names.MutatingAdmissionPolicyBinding,
    compile,
  }).sort(
    (one, other) => Number(one.policy.name > other.policy.name) - Number(one.policy.name < other.policy.name),
  );
}

function compile(object: AnyObject): Policy {
  const policy = object as MutatingAdmissionPolicy;
  const { spec } = policy;
  return {
    ...compilePolicy(policy),
    isReinvocable: spec.reinvocationPolicy === 'IfNeeded',
    mutations: (spec.mutations ?? []).map((mutation) => {
      const [expression, terms] = expressionOf(spec, mutation);
      return { ...mutation, expression, program: compiled(expression, terms) };
    }),
  };
}

/** A policy with one of its bindings and one of that binding's parameter objects. */
interface Invocation {
  bound: BoundMutatingPolicy;
  form: Form;
  params: AnyObject | null;
}

interface Failure {
  message: string;
  reason: 'Forbidden' | 'Invalid';
}

/** What it takes to prepare an object for CEL, or to patch it and fill in its defaults, for each key and value. */
const stepsPerMember = 10;

/** The mutating policies of one request, and what they remember between the first round and the second. */
export class MutatingPolicies {
  readonly reinvocation = new Reinvocation<string>();
  /** The names of the policies that have changed the object. */
  readonly changers = new Set<string>();
  readonly #bound: readonly BoundMutatingPolicy[];
  readonly #subject: Subject;
  readonly #old: AnyObject | undefined;
  readonly #budgets = new Map<BoundMutatingPolicy, CelBudget>();
  readonly #failures: Failure[] = [];
  readonly #slice = new TimeSlice();

  constructor(bound: readonly BoundMutatingPolicy[], subject: Subject, old: AnyObject | undefined) {
    this.#bound = bound;
    this.#subject = subject;
    this.#old = old;
  }

  /**
   * Runs one round. Returns `object` itself if no policy changes it. Throws an ApiError if a policy fails and its
   * failurePolicy is Fail.
   */
  async run(object: AnyObject, round: number): Promise<AnyObject> {
    try {
      return await this.#run(object, round);
    } catch (error) {
      throw this.#faultOf(object) ?? error;
    }
  }

  async #run(object: AnyObject, round: number): Promise<AnyObject> {
    let shown: ShownObject | undefined;
    let hasMutated = false;
    for (const invocation of await this.#invocations(object)) {
      const { bound, form, params } = invocation;
      const key = `${bound.binding.metadata.name} ${params ? keyOf(params) : ''}`;
      if ((round > 0 && !this.reinvocation.isDue(key)) || this.#budgetOf(bound).isExceeded) continue;
      if (shown?.form !== form)
        shown = await ShownObject.of(this.#subject, form, {
          object: (await this.#resultOf(shown)) ?? object,
          old: this.#old,
        });
      if (!(await this.#matches(invocation, shown))) continue;
      for (const mutation of bound.policy.mutations)
        if (await this.#mutate(invocation, shown, mutation)) hasMutated = true;
      if (bound.policy.isReinvocable) this.reinvocation.add(key);
    }
    if (this.#failures.length > 0) throw denial(this.#subject, this.#failures);
    // As in Kubernetes, any mutation that has run calls for a second round, even if it has changed nothing.
    if (hasMutated) this.reinvocation.noteChange();
    return (await this.#resultOf(shown)) ?? object;
  }

  /** Converting a changed Pod back to a task already validates it. */
  async #resultOf(shown: ShownObject | undefined): Promise<AnyObject | undefined> {
    try {
      return await shown?.result();
    } catch (error) {
      throw namingPolicies(error, this.changers);
    }
  }

  /** Selectors see the object as it is before the round, while match conditions see the changes within it. */
  async #invocations(object: AnyObject): Promise<Invocation[]> {
    const invocations: Invocation[][] = [];
    for (const bound of this.#bound) {
      const form = boundForm(bound, this.#subject, { object, old: this.#old });
      if (!form) continue;
      const all = await paramsOf(bound.policy.spec.paramKind, bound.binding.spec.paramRef, this.#subject);
      if ('problem' in all) {
        const title = all.isOfPolicy ? `policy "${bound.policy.name}"` : titleOf(bound);
        this.#fail(bound, { message: `${title} denied request: ${all.problem}`, reason: 'Forbidden' });
      } else invocations.push(all.map((params) => ({ bound, form, params })));
    }
    return invocations.flat();
  }

  async #matches(invocation: Invocation, shown: ShownObject): Promise<boolean> {
    const { conditions } = invocation.bound.policy;
    if (conditions.length === 0) return true;
    return this.#step(invocation, shown, (evaluation) => {
      const outcome = evaluation.match(conditions);
      if (typeof outcome === 'object') throw new Error(outcome.error);
      return outcome;
    });
  }

  #mutate(
    invocation: Invocation,
    shown: ShownObject,
    mutation: Policy['mutations'][number],
  ): Promise<boolean> {
    return this.#step(invocation, shown, async (evaluation) => {
      // The variables are evaluated again for each mutation, because the previous one has changed the object.
      if (mutation.program.names.has('variables')) evaluation.define(invocation.bound.policy.variables);
      const outcome = evaluation.attempt(mutation);
      if ('error' in outcome) throw new Error(outcome.error);
      await this.#takeTurn();
      const { target } = shown;
      const changed = mutated(target, mutation, outcome.value);
      if (changed !== target.object) {
        chargeForValue(this.#budgetOf(invocation.bound), changed, stepsPerMember);
        this.changers.add(invocation.bound.policy.name);
      }
      if (!this.#subject.isFixed) shown.update(changed);
      else if (!sameJson({ ...changed, metadata: null }, { ...target.object, metadata: null }))
        throw new Error('attempted to modify the object, which is not supported for this operation');
      return true;
    });
  }

  /** Evaluates expressions against the current object. Returns false if `work` does, or fails. */
  async #step(
    { bound, params }: Invocation,
    shown: ShownObject,
    work: (evaluation: Evaluation) => boolean | Promise<boolean>,
  ): Promise<boolean> {
    const budget = this.#budgetOf(bound);
    if (budget.isExceeded) return false;
    await this.#takeTurn();
    try {
      const variables: CelVariables = {
        ...variablesOf(this.#subject, shown.request),
        ...policyVariablesOf(this.#subject, params),
      };
      chargeForValue(budget, variables, stepsPerMember);
      const evaluation = new Evaluation(variables, budget);
      await this.#takeTurn();
      const isDone = await work(evaluation);
      // A false condition hides the errors of the others, but the remaining parameters must not be skipped unnoticed.
      budget.spend(0);
      return isDone;
    } catch (error) {
      const message = `${titleOf(bound)} denied request: ${messageOf(error)}`;
      // As in Kubernetes, no failure policy excuses this.
      if (error instanceof UndecodableObject) throw internalError(message);
      this.#fail(bound, { message, reason: 'Invalid' });
      return false;
    }
  }

  async #takeTurn(): Promise<void> {
    const { backend, user, path, request } = this.#subject.call;
    const turn = turnFor(backend.turns, { user, namespace: path.namespace, bytes: request.body.length });
    if (turn) await turn;
    else if (this.#slice.isOver) await this.#slice.next();
  }

  /** An estimate would refuse ordinary patches, which build their paths in nested loops. */
  #budgetOf(bound: BoundMutatingPolicy): CelBudget {
    return getOrCreate(this.#budgets, bound, () => new CelBudget({ ignoresEstimates: true }));
  }

  #fail({ policy, binding }: BoundMutatingPolicy, failure: Failure): void {
    if (policy.spec.failurePolicy === 'Fail') {
      this.#failures.push(failure);
      return;
    }
    const { audit, backend } = this.#subject.call;
    const key = `failed-open.mutating.policy.admission.k8s.io/${policy.name}/${binding.metadata.name}`;
    if (key in audit.annotations) return;
    audit.annotations[key] = failure.message;
    // The message can quote a Secret, so only the audit log has it.
    backend.logger.warn(
      { policy: policy.name, binding: binding.metadata.name },
      'mutating admission policy failed; continuing because its failurePolicy is Ignore',
    );
  }

  /** Returns the error for a malformed object. Policies see it before validation, and should not get the blame. */
  #faultOf(object: AnyObject): ApiError | undefined {
    if (this.#subject.isFixed) return undefined;
    const { kind, schema } = this.#subject.call.served;
    const causes = schema.validate(object).filter(({ reason }) => reason !== 'FieldValueRequired');
    return causes.length > 0 ? invalidError(kind, String(this.#subject.name), causes) : undefined;
  }
}

function titleOf({ policy, binding }: BoundMutatingPolicy): string {
  return `policy '${policy.name}' with binding '${binding.metadata.name}'`;
}

/** As in Kubernetes, the status code is 403 even if the reason is Invalid. */
function denial({ call, name }: Subject, failures: readonly Failure[]): ApiError {
  const { group, plural } = call.served.kind;
  const causes = failures.slice(0, maxCauses).map(({ message }) => ({ message }));
  return new Denial({
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Failure',
    ...failures[0],
    details: { name, ...(group === '' ? {} : { group }), kind: plural, causes } as object,
    code: 403,
  });
}

/** Adds to a validation error which policies have changed the object, because the client cannot see that. */
export function namingPolicies(error: unknown, changers: ReadonlySet<string>): unknown {
  if (changers.size === 0 || !hasReason(error, 'Invalid')) return error;
  const note = ` (the object was changed by the mutating admission policy ${[...changers].join(', ')})`;
  // kubectl prints the causes instead of the message.
  const causes = (error.details.causes ?? []).map((cause) => ({ ...cause, message: cause.message + note }));
  return new ApiError('Invalid', error.message + note, { ...error.details, causes });
}
