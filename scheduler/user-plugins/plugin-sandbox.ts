/**
 * Runs user-written plugins in a separate VM context with a timeout, exchanging only JSON strings. It
 * protects against mistakes such as exceptions, infinite loops and modified arguments. It is not a security
 * boundary, because the operator supplies the file.
 */
import { createContext, runInContext } from 'node:vm';
import { ApiError } from '../../api/meta/api-error.ts';
import type { PluginNode, PluginTask } from '../../client/scheduler-plugin.ts';

export interface PluginDescription {
  name: string;
  weight: number;
  filters: boolean;
  scores: boolean;
  readsFree: boolean;
}

export interface PluginCall {
  plugin: string;
  point: 'filter' | 'score';
  task: PluginTask;
  nodes: readonly PluginNode[];
}

/**
 * The timeout for one call to a plugin. A single call evaluates all nodes. The timeout is generous, because
 * it only needs to catch infinite loops and must not fire on a busy machine.
 */
const budgetMs = 1000;

const describe = `(() => {
  const exported = module.exports.default ?? module.exports;
  globalThis.plugins = new Map([exported].flat().map((plugin) => [plugin.name, plugin]));
  return JSON.stringify([exported].flat().map(({ name, weight = 1, readsFree = false, filter, score }) => ({
    name, weight, readsFree: readsFree === true, filters: typeof filter === 'function', scores: typeof score === 'function',
  })));
})()`;

const answer = `(() => {
  const { plugin, point, task, nodes } = JSON.parse(call);
  const asked = plugins.get(plugin);
  return JSON.stringify(nodes.map((node) => asked[point](task, node) ?? null));
})()`;

export class PluginSandbox {
  readonly plugins: readonly PluginDescription[];
  readonly #context: Record<string, unknown>;

  /**
   * Evaluates the plugin file. `code` is the file's source, in the form of a CommonJS module. Throws ApiError
   * Invalid if the evaluation fails or the module exports an invalid plugin.
   */
  constructor(code: string, file: string) {
    this.#context = createContext(
      { module: { exports: {} } },
      { codeGeneration: { strings: false, wasm: false }, microtaskMode: 'afterEvaluate' },
    ) as Record<string, unknown>;
    // `--expose-gc` adds this function to every context.
    runInContext('globalThis.gc = undefined', this.#context);
    try {
      runInContext(`((exports) => {${code}\n})(module.exports)`, this.#context, {
        filename: file,
        timeout: budgetMs,
      });
      this.plugins = JSON.parse(String(this.#run(describe))) as PluginDescription[];
    } catch (error) {
      throw new ApiError('Invalid', `${file}: ${sandboxErrorMessage(error)}`);
    }
    for (const { name, weight, filters, scores } of this.plugins) {
      if (typeof name !== 'string' || name === '' || !(filters || scores))
        throw new ApiError(
          'Invalid',
          `${file}: each plugin must have a name and a filter() or score() function`,
        );
      if (!Number.isInteger(weight) || weight < 0)
        throw new ApiError('Invalid', `${file}: the weight of plugin ${name} must be a non-negative integer`);
    }
  }

  /**
   * Calls a plugin and returns one result per node. The results are not validated. If the plugin returned
   * undefined for a node, that node's result is null. Throws the plugin's error or a timeout error.
   */
  call(call: PluginCall): unknown[] {
    this.#context['call'] = JSON.stringify(call);
    return JSON.parse(String(this.#run(answer))) as unknown[];
  }

  #run(script: string): unknown {
    return runInContext(script, this.#context, { timeout: budgetMs });
  }
}

/**
 * Returns an error's message. It avoids `instanceof Error`, which is false for errors from another VM
 * context.
 */
export function sandboxErrorMessage(error: unknown): string {
  const { message } = (error ?? {}) as { message?: unknown };
  return typeof message === 'string' ? message : String(error);
}
