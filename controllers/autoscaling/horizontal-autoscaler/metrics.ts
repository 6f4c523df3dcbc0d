/**
 * Evaluates each metric of an autoscaler. Pod resource usage comes from metrics.k8s.io. All other metrics
 * come from the aggregated APIs custom.metrics.k8s.io and external.metrics.k8s.io, if an adapter serves them.
 */
import type {
  MetricIdentifier,
  MetricSpec,
  MetricTarget,
  MetricValue,
  TargetReference,
} from '../../../api/kinds/autoscaling/metrics.ts';
import type { ScalingBehavior } from '../../../api/kinds/autoscaling/scaling-defaults.ts';
import { names } from '../../../api/kinds/names.ts';
import { Task } from '../../../api/kinds/resources.ts';
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { hasTaskResources } from '../../../api/kinds/tasks/task-resources.ts';
import { ApiError, asApiError, hasReason } from '../../../api/meta/api-error.ts';
import { formatLabelSelector, matchesLabels, parseLabelSelector } from '../../../api/meta/label-selector.ts';
import { formatAmount, formatQuantity, parseQuantity } from '../../../api/meta/quantity.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { possiblySelected, requiredLabels } from '../../toolkit/label-index.ts';
import { isTolerated, type MeasuredPod, replicasByUsage, type Sample, type Tolerance } from './pod-usage.ts';
import type { MetricFailure, Proposal } from './recommend.ts';
import { kindOf, type Scale } from './target.ts';

type Context = Pick<ReconcileContext, 'cache' | 'client' | 'clock' | 'signal'>;

/** The values of one metric, keyed by task name. Tasks without a value are omitted. */
export type PodValues = ReadonlyMap<string, number>;

export interface MetricsQuery {
  namespace: string;
  metrics: readonly MetricSpec[];
  behavior?: ScalingBehavior | undefined;
  scale: Scale;
  /** Reads metrics of type Pods. Defaults to querying custom.metrics.k8s.io. */
  readPods?: (metric: MetricIdentifier) => Promise<PodValues>;
}

const defaultTolerance = 0.1;

/** Returns a replica proposal or a failure for each metric, in the order of the metrics. */
export function evaluateMetrics(
  question: MetricsQuery,
  context: Context,
): Promise<(Proposal | MetricFailure)[]> {
  return Promise.all(
    question.metrics.map(async (metric) => {
      try {
        return await evaluateMetric(metric, new MetricEvaluator(question, context));
      } catch (error) {
        context.signal.throwIfAborted();
        return {
          reason: `FailedGet${metric.type}Metric`,
          message: `${errorPrefix(metric)}${messageOf(error)}`,
        };
      }
    }),
  );
}

/**
 * Returns the prefix for an error message about a metric. The prefix names the metric. Resource metrics, such
 * as CPU, get no prefix, because their error messages already name the resource.
 */
function errorPrefix({ pods, object, external }: MetricSpec): string {
  const { name } = (pods ?? object ?? external)?.metric ?? {};
  return name === undefined ? '' : `unable to get ${external ? 'external ' : ''}metric ${name}: `;
}

async function evaluateMetric(metric: MetricSpec, answers: MetricEvaluator): Promise<Proposal> {
  const { type, resource, containerResource, pods, object, external } = metric;
  if (resource) {
    const { target, name } = resource;
    const { current, ...found } = await answers.ofResource(name, target);
    return { ...found, status: { type, resource: { name, current } } };
  }
  if (containerResource) {
    const { target, name, container } = containerResource;
    const { current, ...found } = await answers.ofResource(name, target, container);
    return { ...found, status: { type, containerResource: { name, container, current } } };
  }
  if (pods) {
    const { current, ...found } = await answers.ofPods(pods);
    return { ...found, status: { type, pods: { metric: pods.metric, current } } };
  }
  if (object) {
    const { target, ...source } = object;
    const { current, ...found } = await answers.ofObject(source, target);
    return { ...found, status: { type, object: { ...source, current } } };
  }
  if (!external)
    throw new ApiError('Invalid', `the metric has type ${type}, but does not specify a source of that type`);
  const { current, ...found } = await answers.ofExternal(external.metric, external.target);
  return { ...found, status: { type, external: { metric: external.metric, current } } };
}

interface Found {
  replicas: number;
  what: string;
  current: MetricValue;
}

interface PodMetrics {
  items: {
    metadata: { name: string };
    timestamp: string;
    window: string;
    containers: { name: string; usage: Record<string, string> }[];
  }[];
}

interface MetricValues {
  items: { describedObject?: { name: string }; timestamp?: string; value: string }[];
}

class MetricEvaluator {
  readonly #question: MetricsQuery;
  readonly #context: Context;

  constructor(question: MetricsQuery, context: Context) {
    this.#question = question;
    this.#context = context;
  }

  async ofResource(name: string, target: MetricTarget, container?: string): Promise<Found> {
    const query = new URLSearchParams({ labelSelector: this.#selector });
    const { items } = (await this.#get(
      `metrics.k8s.io/v1beta1/namespaces/${this.#namespace}/pods?${query}`,
    )) as PodMetrics;
    const samples = new Map(
      items.flatMap(({ metadata, timestamp, window, containers }): [string, Sample][] => {
        const counted = containers.filter((each) => container === undefined || each.name === container);
        if (counted.length === 0) return [];
        const value = counted.reduce((sum, { usage }) => sum + numberOf(usage[name] ?? '0'), 0);
        return [
          [
            metadata.name,
            { value, timestampMs: Date.parse(timestamp), windowMs: Number.parseFloat(window) * 1000 },
          ],
        ];
      }),
    );
    const isShare = target.averageUtilization !== undefined;
    const pods = this.#tasks().map((task) => ({
      task,
      sample: samples.get(task.metadata.name),
      ...(isShare ? { request: requestOf(task, name, container) } : {}),
    }));
    const of = container === undefined ? `${name} resource` : `${name} container resource`;
    const what = isShare ? `${of} utilization (percentage of request)` : of;
    const { current, ...found } = this.#byUsage(pods, target, { what, isCpu: name === 'cpu' });
    const { averageValue } = current;
    if (name !== 'memory' || averageValue === undefined) return { ...found, current };
    return { ...found, current: { ...current, averageValue: inBinary(averageValue) } };
  }

  async ofPods({ metric, target }: { metric: MetricIdentifier; target: MetricTarget }): Promise<Found> {
    const samples = await (this.#question.readPods ?? ((each) => this.#customOfPods(each)))(metric);
    const nowMs = this.#context.clock.now();
    const pods = this.#tasks().map((task) => {
      const value = samples.get(task.metadata.name);
      return { task, ...(value === undefined ? {} : { sample: { value, timestampMs: nowMs, windowMs: 0 } }) };
    });
    return this.#byUsage(pods, target, { what: `pods metric ${metric.name}`, isCpu: false });
  }

  async #customOfPods(metric: MetricIdentifier): Promise<PodValues> {
    const { items } = await this.#custom(`pods/*/${segment(metric.name)}`, {
      labelSelector: this.#selector,
      ...selecting(metric),
    });
    return new Map(items.map(({ describedObject, value }) => [describedObject?.name ?? '', numberOf(value)]));
  }

  async ofObject(
    { metric, describedObject }: { metric: MetricIdentifier; describedObject: TargetReference },
    target: MetricTarget,
  ): Promise<Found> {
    const { group, plural } = kindOf(describedObject, this.#context);
    const resource = group === '' ? plural : `${plural}.${group}`;
    const { name } = describedObject;
    const isNamespace = group === names.Namespace.group && plural === names.Namespace.plural;
    const { items } = await this.#custom(
      // As in Kubernetes, a metric that describes a Namespace always refers to the autoscaler's own
      // namespace. The name in `describedObject` is ignored.
      `${isNamespace ? 'metrics' : `${resource}/${segment(name)}`}/${segment(metric.name)}`,
      selecting(metric, 'metricLabelSelector'),
    );
    return this.#byTotal(items, target, `${describedObject.kind} metric ${metric.name}`);
  }

  async ofExternal(metric: MetricIdentifier, target: MetricTarget): Promise<Found> {
    const query = new URLSearchParams(selecting(metric, 'labelSelector'));
    const path = `external.metrics.k8s.io/v1beta1/namespaces/${this.#namespace}/${segment(metric.name)}?${query}`;
    const { items } = await this.#served('external', () => this.#get(path));
    return this.#byTotal(
      items,
      target,
      `external metric ${metric.name}(${formatLabelSelector(metric.selector ?? {})})`,
    );
  }

  #byUsage(pods: readonly MeasuredPod[], target: MetricTarget, of: { what: string; isCpu: boolean }): Found {
    if (pods.length === 0)
      throw new ApiError('NotFound', 'no pods returned by selector while calculating replica count');
    const { averageUtilization: utilization, averageValue = '0' } = target;
    const answer = replicasByUsage({
      pods,
      isCpu: of.isCpu,
      nowMs: this.#context.clock.now(),
      goal: utilization === undefined ? { average: numberOf(averageValue) } : { utilization },
      current: this.#current,
      tolerance: this.#tolerance,
    });
    if (!answer)
      throw new ApiError('NotFound', 'did not receive metrics for targeted pods (pods might be unready)');
    const current = {
      averageValue: quantityOf(answer.average),
      ...(answer.utilization === undefined ? {} : { averageUtilization: answer.utilization }),
    };
    return { replicas: answer.replicas, what: of.what, current };
  }

  /**
   * Computes the replica count from an Object or External metric, which has one total value instead of a
   * value per pod.
   */
  #byTotal(items: MetricValues['items'], target: MetricTarget, what: string): Found {
    if (items.length === 0) throw new ApiError('NotFound', `no metrics returned for ${what}`);
    const total = items.reduce((sum, { value }) => sum + numberOf(value), 0);
    const current = this.#current;
    if (target.averageValue !== undefined) {
      const goal = numberOf(target.averageValue);
      const isSame = isTolerated(total / (goal * this.#question.scale.status.replicas), this.#tolerance);
      const averageValue = quantityOf(total / Math.max(1, this.#question.scale.status.replicas));
      return { replicas: isSame ? current : Math.ceil(total / goal), what, current: { averageValue } };
    }
    const ratio = total / numberOf(target.value ?? '1');
    const ready = this.#tasks().filter(({ status }) => status.phase === 'Running').length;
    const replicas = isTolerated(ratio, this.#tolerance) ? current : Math.ceil(ratio * ready);
    return { replicas, what, current: { value: quantityOf(total) } };
  }

  /**
   * Queries custom.metrics.k8s.io. `path` is relative to the autoscaler's namespace. Tries v1beta2 and then
   * v1beta1, because an adapter may serve either and both return the same values.
   */
  async #custom(path: string, query: Record<string, string>): Promise<MetricValues> {
    const at = (version: string): string =>
      `custom.metrics.k8s.io/${version}/namespaces/${this.#namespace}/${path}?${new URLSearchParams(query)}`;
    return this.#served('custom', async () => {
      try {
        return await this.#get(at('v1beta2'));
      } catch (error) {
        if (!hasReason(error, 'NotFound')) throw error;
        return this.#get(at('v1beta1'));
      }
    });
  }

  /**
   * Calls `read` to fetch metrics, and rethrows any error with the wording that Kubernetes uses. If no
   * adapter serves the metrics API, the error says that the API is not registered.
   */
  async #served(type: 'custom' | 'external', read: () => Promise<unknown>): Promise<MetricValues> {
    const group = `${type}.metrics.k8s.io`;
    try {
      return (await read()) as MetricValues;
    } catch (error) {
      const isServed = !hasReason(error, 'NotFound') || (await this.#hasGroup(group));
      const problem = isServed ? messageOf(error) : `no ${type} metrics API (${group}) registered`;
      throw new ApiError(
        asApiError(error).reason,
        `unable to fetch metrics from ${type} metrics API: ${problem}`,
      );
    }
  }

  async #hasGroup(group: string): Promise<boolean> {
    const { groups = [] } = (await this.#get('')) as { groups?: { name: string }[] };
    return groups.some(({ name }) => name === group);
  }

  #get(path: string): Promise<unknown> {
    const { client, signal } = this.#context;
    return client.raw(`/apis/${path}`, { signal });
  }

  #tasks(): Task[] {
    const requirements = parseLabelSelector(this.#selector);
    const all = possiblySelected(this.#context.cache(Task), this.#namespace, requiredLabels(requirements));
    return all.filter(({ metadata }) => matchesLabels(requirements, metadata.labels));
  }

  get #selector(): string {
    return this.#question.scale.status.selector ?? '';
  }

  get #namespace(): string {
    return this.#question.namespace;
  }

  get #current(): number {
    return this.#question.scale.spec.replicas ?? 0;
  }

  get #tolerance(): Tolerance {
    const { scaleUp, scaleDown } = this.#question.behavior ?? {};
    const of = (given: string | undefined): number =>
      given === undefined ? defaultTolerance : numberOf(given);
    return { up: of(scaleUp?.tolerance), down: of(scaleDown?.tolerance) };
  }
}

function selecting(
  { selector }: MetricIdentifier,
  parameter = 'metricLabelSelector',
): Record<string, string> {
  return selector ? { [parameter]: formatLabelSelector(selector) } : {};
}

/**
 * Returns the task's total request for a resource, or that of one container. Throws ApiError Invalid if a request is
 * missing, because utilization is then undefined. With task-level resources, the containers need no requests.
 */
function requestOf({ metadata, spec }: Task, resource: string, container?: string): number {
  if (container === undefined && hasTaskResources(spec)) {
    const amount = taskRequests(spec)[resource];
    if (amount === undefined)
      throw new ApiError('Invalid', `missing pod-level request for ${resource} in Pod ${metadata.name}`);
    return numberOf(formatAmount(resource, amount));
  }
  const sidecars = (spec.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === 'Always');
  const counted = [...spec.containers, ...sidecars].filter(
    ({ name }) => container === undefined || name === container,
  );
  return counted.reduce((sum, { name, resources }) => {
    const amount = resources?.requests?.[resource];
    if (amount === undefined)
      throw new ApiError(
        'Invalid',
        `missing request for ${resource} in container ${name} of Pod ${metadata.name}`,
      );
    return sum + numberOf(amount);
  }, 0);
}

function numberOf(quantity: string): number {
  return Number(parseQuantity(quantity).nano) / 1e9;
}

function inBinary(quantity: string): string {
  return formatQuantity({ ...parseQuantity(quantity), family: 'binary' });
}

/** The upper bound for reported metric values. No real measurement exceeds it. */
const mostShown = 1e15;

function quantityOf(given: number): string {
  const amount = Math.min(given, mostShown);
  return formatQuantity({ nano: BigInt(Math.floor(amount * 1000)) * 1_000_000n, family: 'decimal' });
}

/**
 * Escapes a user-supplied name as a single URL path segment. The controller sends the request with its own
 * permissions, so the name must not be able to redirect the request to another path.
 */
function segment(name: string): string {
  return name.replace(/[/?#%]/g, encodeURIComponent);
}
