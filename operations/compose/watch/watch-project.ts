/**
 * Follows the `develop.watch` of a project's services until it is aborted:
 *
 *   TreeWatcher ──▶ a loop for each service, which syncs and restarts ──▶ one loop that builds and deploys
 *
 * Files are watched before the first deployment reads them, so that no change is lost.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { Task } from '../../../api/kinds/resources.ts';
import { Informer } from '../../../client/informer.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { isWithin } from '../../../lib/platform.ts';
import type { PackedUpload } from '../../run/pack-upload.ts';
import type { WatchContext } from '../../watch/streams.ts';
import { withKeptClaims } from '../bind-claims.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import { objectName } from '../objects/compose-object.ts';
import { type Conversion, convertProject } from '../objects/convert.ts';
import { realPathOf } from '../objects/machine-paths.ts';
import { readWatchRules, type WatchRule } from './rules.ts';
import { keepsFiles, ServiceSync, type SyncOptions } from './service-sync.ts';
import { type FileChange, TreeWatcher } from './tree-watcher.ts';
import { toolPath, watchAnnotation, withWatchedJobs } from './watched-jobs.ts';

export interface WatchRequest extends Pick<SyncOptions, 'exec'>, WatchContext {
  namespace: string;
  tools: PackedUpload | undefined;
  /** Builds and applies, and throws if that fails. `rebuilt` is unset the first time, when all images are needed. */
  deploy(conversion: Conversion, rebuilt: string[] | undefined): Promise<void>;
  /** Called after the first deployment. */
  onWatching(): void;
  onTask(task: Task): void;
  report(service: string, message: string, isProblem?: boolean): void;
  logger: Logger;
}

interface Watched {
  service: ComposeService;
  rules: WatchRule[];
  sync: ServiceSync;
  loop: Loop;
  /** Counts the deployments that must replace the tasks even if the image is the same. */
  generation: number;
}

const retryMs = 1000;

/** Returns the rules of each service that has some. Throws ApiError BadRequest for an invalid rule. */
export function watchRulesOf({ services, warn }: Project): Map<ComposeService, WatchRule[]> {
  const all = services.map((service) => [service, readWatchRules(service, warn)] as const);
  for (const [{ network }, rules] of all)
    if (network.type === 'shared' && rules.some(({ effect }) => effect !== 'rebuild'))
      throw network.owner.at.error(
        'a service in the network of another supports only the watch action rebuild',
      );
  return new Map(all.filter(([, rules]) => rules.length > 0));
}

/** Throws only if the first deployment fails. Later failures are reported, and leave the running version alone. */
export async function watchProject(conversion: Conversion, request: WatchRequest): Promise<void> {
  const watch = new ProjectWatch(conversion, request);
  try {
    await watch.start();
    if (!request.signal.aborted) await once(request.signal, 'abort');
  } finally {
    await watch.stop();
  }
}

class ProjectWatch {
  readonly #conversion: Conversion;
  readonly #request: WatchRequest;
  readonly #id = randomUUID().slice(0, 8);
  readonly #files: TreeWatcher;
  readonly #tasks: Informer<Task>;
  readonly #watched: Watched[];
  readonly #deployments: Loop;
  readonly #outdated = new Set<Watched>();

  constructor(conversion: Conversion, request: WatchRequest) {
    this.#conversion = conversion;
    this.#request = request;
    const { client, namespace, clock, logger, report } = request;
    const { project } = conversion;
    const ruleLists = watchRulesOf(project);
    const rules = [...ruleLists.values()].flat();
    this.#files = new TreeWatcher({
      paths: rules.map(({ path }) => path),
      enters: (directory) => rules.some((rule) => rule.leadsToMatches(directory)),
      onChanges: (changes) => this.#onChanges(changes),
      onProblem: (message) => report(project.name, message, true),
      clock,
    });
    const scope = { namespace, labelSelector: taskSelectorOf(project) };
    this.#tasks = new Informer({ client, resource: Task, scope, clock, logger });
    this.#watched = [...ruleLists].map(([service, own]) => this.#watch(service, own));
    this.#deployments = new Loop({
      name: 'rebuild',
      step: () => this.#rebuild(),
      intervalMs: 60_000,
      clock,
      logger,
    });
  }

  async start(): Promise<void> {
    await this.#deploy(undefined);
    this.#tasks.onChange(({ type, object }) => {
      if (type !== 'deleted') this.#request.onTask(object);
      for (const { loop } of this.#watched) loop.wake();
    });
    this.#tasks.start();
    for (const { loop } of this.#watched) loop.start();
    this.#deployments.start();
    this.#request.onWatching();
  }

  async stop(): Promise<void> {
    this.#files.close();
    await Promise.all(
      [this.#tasks, this.#deployments, ...this.#watched.map(({ loop }) => loop)].map((each) => each.stop()),
    );
  }

  #watch(service: ComposeService, rules: WatchRule[]): Watched {
    const { client, exec, tools, clock, logger, report } = this.#request;
    const sync = new ServiceSync(
      {
        rules,
        liveMounts: this.#conversion.local ? service.mounts : [],
        toolPrefix: tools ? [toolPath] : [],
        client,
        clock,
        exec,
        report: (message, isProblem) => report(service.name, message, isProblem),
      },
      this.#files.initial,
    );
    const step = async (): Promise<void> => {
      const tasks = this.#tasksOf(service);
      await sync.sync(tasks);
      if (this.#outdated.has(watched) || !sync.needsDeployment(tasks)) return;
      report(service.name, 'is not running, so it is deployed again with the changed files');
      watched.generation++;
      this.#markOutdated(watched);
    };
    const loop = new Loop({ name: `sync of ${service.name}`, step, intervalMs: retryMs, clock, logger });
    const watched = { service, rules, sync, loop, generation: 0 };
    return watched;
  }

  /** Returns the tasks that this command has deployed. */
  #tasksOf({ name }: ComposeService): Task[] {
    return this.#tasks.cache
      .list()
      .filter(
        ({ metadata: { labels, annotations, deletionTimestamp } }) =>
          labels?.[jobNameLabel] === objectName(name) &&
          annotations?.[watchAnnotation]?.startsWith(this.#id) &&
          !deletionTimestamp,
      );
  }

  #onChanges(changes: readonly FileChange[]): void {
    for (const watched of this.#watched) {
      const { service, rules, sync, loop } = watched;
      const rebuilds = ({ effect, target }: WatchRule, path: string): boolean =>
        effect === 'rebuild' || (target === undefined && this.#isCopiedMount(service, path));
      if (rules.some((rule) => changes.some(({ path }) => rule.matches(path) && rebuilds(rule, path))))
        this.#markOutdated(watched);
      sync.add(changes);
      loop.wake();
    }
  }

  /** Only a deployment refreshes the copy that a cluster on other machines has of a bind mount. */
  #isCopiedMount({ mounts }: ComposeService, path: string): boolean {
    return (
      !this.#conversion.local &&
      mounts.some(({ type, source }) => type === 'bind' && isWithin(realPathOf(source), path))
    );
  }

  #markOutdated(watched: Watched): void {
    this.#outdated.add(watched);
    this.#deployments.wake();
  }

  /** Deploys one service at a time, so that a broken build does not hold back another service. */
  async #rebuild(): Promise<void> {
    const { report, signal } = this.#request;
    for (const watched of this.#outdated) {
      const { name, build } = watched.service;
      this.#outdated.delete(watched);
      watched.sync.noteDeployment();
      report(name, build ? 'rebuilding' : 'deploying');
      try {
        await this.#deploy([name]);
        report(name, 'deployed');
      } catch (error) {
        if (signal.aborted) return;
        report(name, `${messageOf(error)}\nthe previous version stays; watching continues`, true);
      }
    }
  }

  async #deploy(rebuilt: string[] | undefined): Promise<void> {
    const { project, local } = this.#conversion;
    const { tools, deploy } = this.#request;
    const converted = rebuilt ? await convertProject(project, { local }) : this.#conversion;
    const jobs = this.#watched
      .filter(({ rules }) => rules.some(({ effect }) => effect !== 'rebuild'))
      .map(({ service, rules, generation }) => {
        const copies = rules.some(({ target }) => target !== undefined);
        const job = {
          deployment: `${this.#id}-${generation}`,
          keepsFiles: keepsFiles(rules),
          tools: copies ? tools : undefined,
        };
        return [objectName(service.name), job] as const;
      });
    await deploy(withWatchedJobs(await withKeptClaims(converted, this.#request), new Map(jobs)), rebuilt);
  }
}

export function taskSelectorOf({ services }: Project): string {
  return `${jobNameLabel} in (${services.map(({ name }) => objectName(name)).join()})`;
}
