/**
 * The attributes of a task that affect the scheduling of other tasks. Its namespace and labels determine
 * which selectors match it. Its own affinity terms attract or repel other tasks for as long as it runs.
 * The attributes are computed once per task. Tasks with the same `key` have the same effect on other tasks.
 */

import type { Task } from '../../../api/kinds/tasks/task.ts';
import type { Affinity, SpreadConstraint } from '../../../api/kinds/tasks/task-spec.ts';
import {
  type LabelSelector,
  type Labels,
  matchesLabels,
  type Requirement,
  requirementsOf,
} from '../../../api/meta/label-selector.ts';
import { shortKey } from '../../../lib/short-key.ts';

export interface TaskIdentity {
  readonly key: string;
  readonly namespace: string;
  readonly labels: Labels;
  readonly terms: readonly PlacedTaskTerm[];
}

/** Selects tasks by namespace and labels. */
export interface TaskSelector {
  namespaces: readonly string[];
  /** Selects namespaces by label, in addition to those listed in `namespaces`. */
  namespaceSelector?: readonly Requirement[];
  /** The label requirements. If unset, the selector matches no task. */
  requirements?: readonly Requirement[];
  /**
   * Whether the task that declares this affinity or topology spread selector matches the selector itself. If
   * so, the task counts toward its own spread constraint. It can also satisfy its own required affinity when
   * no other matching task exists yet.
   */
  matchesOwnLabels: boolean;
}

export interface AffinityTerm {
  selector: TaskSelector;
  topologyKey: string;
}

export interface WeightedTerm extends AffinityTerm {
  /** The term's weight, which is positive for affinity and negative for anti-affinity. */
  weight: number;
}

/** An affinity term of a task that is already placed. The term affects where later tasks are scheduled. */
export interface PlacedTaskTerm extends WeightedTerm {
  readonly key: string;
  /**
   * Whether this is a required anti-affinity term. Such a term keeps matching tasks out of the topology
   * domain in which the term's own task runs.
   */
  refuses: boolean;
}

/** A task's inter-task affinity, anti-affinity and topology spread rules. */
export interface TaskRelations {
  /**
   * The task's required affinity terms. As in Kubernetes, another task counts as a match only if it satisfies
   * the selectors of all the terms.
   *
   * Each term also names a topology key. For example, with one term for the zone and one for the rack, a node
   * needs a matching task in its zone and a matching task in its rack.
   */
  near: readonly AffinityTerm[];
  /**
   * The task's required anti-affinity terms. For each term, the node's topology domain must contain no task
   * that matches the term.
   */
  far: readonly AffinityTerm[];
  preferred: readonly WeightedTerm[];
  spread: readonly SpreadRule[];
}

export interface SpreadRule extends AffinityTerm {
  maxSkew: number;
  /**
   * Whether the topology spread constraint is required: true for `whenUnsatisfiable: DoNotSchedule` and false
   * for `ScheduleAnyway`.
   */
  isHard: boolean;
  minDomains: number;
  honorsAffinity: boolean;
  honorsTaints: boolean;
}

/**
 * A task that is already on a node may have a required affinity term that matches a pending task. The term
 * then raises that node's score for the pending task. This constant is the weight of that increase
 * (kube-scheduler's hardPodAffinityWeight).
 */
const weightOfRequired = 1;

type Namespaces = ReadonlyMap<string, Labels>;

export function selects(
  selector: TaskSelector,
  { namespace, labels }: TaskIdentity,
  known: Namespaces,
): boolean {
  return (
    selector.requirements !== undefined &&
    matchesLabels(selector.requirements, labels) &&
    coversNamespace(selector, namespace, known)
  );
}

/** Reports whether a task's affinity or topology spread selector matches that task itself. */
export function selectsItself(selector: TaskSelector, namespace: string, known: Namespaces): boolean {
  return selector.matchesOwnLabels && coversNamespace(selector, namespace, known);
}

function coversNamespace(
  { namespaces, namespaceSelector }: TaskSelector,
  namespace: string,
  known: Namespaces,
): boolean {
  if (namespaces.includes(namespace)) return true;
  return namespaceSelector !== undefined && matchesLabels(namespaceSelector, known.get(namespace));
}

export function taskRelations({ metadata, spec }: Task): TaskRelations {
  const { podAffinity, podAntiAffinity } = spec.affinity ?? {};
  const { namespace = '', labels = {} } = metadata;
  const term = (of: Term): AffinityTerm => affinityTerm(of, namespace, labels);
  const weighted = (list: WeightedList = [], sign: number): WeightedTerm[] =>
    list.map(({ weight, podAffinityTerm }) => ({ ...term(podAffinityTerm), weight: sign * weight }));
  return {
    near: (podAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []).map(term),
    far: (podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []).map(term),
    preferred: [
      ...weighted(podAffinity?.preferredDuringSchedulingIgnoredDuringExecution, 1),
      ...weighted(podAntiAffinity?.preferredDuringSchedulingIgnoredDuringExecution, -1),
    ],
    spread: (spec.topologySpreadConstraints ?? []).map((rule) => spreadRule(rule, namespace, labels)),
  };
}

type TaskAffinity = NonNullable<Affinity['podAffinity']>;
type Term = NonNullable<TaskAffinity['requiredDuringSchedulingIgnoredDuringExecution']>[number];
type WeightedList = TaskAffinity['preferredDuringSchedulingIgnoredDuringExecution'];

function affinityTerm(term: Term, own: string, labels: Labels): AffinityTerm {
  const { namespaceSelector, matchLabelKeys = [], mismatchLabelKeys = [], topologyKey } = term;
  const namespaces = term.namespaces ?? [];
  const isOwn = namespaces.length === 0 && namespaceSelector === undefined;
  const requirements = requirementsWith(term.labelSelector, labels, [
    ...matchLabelKeys.map((key) => ({ key, operator: 'In' as const })),
    ...mismatchLabelKeys.map((key) => ({ key, operator: 'NotIn' as const })),
  ]);
  return {
    topologyKey,
    selector: {
      namespaces: isOwn ? [own] : namespaces,
      ...(namespaceSelector ? { namespaceSelector: requirementsOf(namespaceSelector) } : {}),
      ...selectorOf(requirements, labels),
    },
  };
}

function spreadRule(rule: SpreadConstraint, own: string, labels: Labels): SpreadRule {
  const keys = (rule.matchLabelKeys ?? []).map((key) => ({ key, operator: 'In' as const }));
  return {
    topologyKey: rule.topologyKey,
    maxSkew: rule.maxSkew,
    isHard: rule.whenUnsatisfiable === 'DoNotSchedule',
    minDomains: rule.minDomains ?? 1,
    honorsAffinity: rule.nodeAffinityPolicy !== 'Ignore',
    honorsTaints: rule.nodeTaintsPolicy === 'Honor',
    selector: {
      namespaces: [own],
      ...selectorOf(requirementsWith(rule.labelSelector, labels, keys), labels),
    },
  };
}

function selectorOf(requirements: Requirement[] | undefined, labels: Labels) {
  if (!requirements) return { matchesOwnLabels: false };
  return { requirements, matchesOwnLabels: matchesLabels(requirements, labels) };
}

/**
 * Adds the task's own values for `matchLabelKeys` and `mismatchLabelKeys` to the selector. Keys that the task
 * has no label for are ignored (KEP-3243).
 */
function requirementsWith(
  selector: LabelSelector | undefined,
  labels: Labels,
  keys: readonly { key: string; operator: 'In' | 'NotIn' }[],
): Requirement[] | undefined {
  if (!selector) return undefined;
  const added = keys.flatMap(({ key, operator }): Requirement[] => {
    const value = labels[key];
    return value === undefined ? [] : [{ key, operator, values: [value] }];
  });
  return [...requirementsOf(selector), ...added];
}

export function taskIdentity({ metadata }: Task, { near, far, preferred }: TaskRelations): TaskIdentity {
  const { namespace = '', labels = {} } = metadata;
  const terms = [
    ...far.map((term) => heldTerm({ ...term, weight: 0 }, true)),
    ...near.map((term) => heldTerm({ ...term, weight: weightOfRequired }, false)),
    ...preferred.map((term) => heldTerm(term, false)),
  ];
  return { key: shortKey(JSON.stringify([namespace, labels, terms])), namespace, labels, terms };
}

function heldTerm(term: WeightedTerm, refuses: boolean): PlacedTaskTerm {
  const { selector, topologyKey, weight } = term;
  const { matchesOwnLabels: _own, ...of } = selector;
  return { ...term, refuses, key: shortKey(JSON.stringify([of, topologyKey, weight, refuses])) };
}
