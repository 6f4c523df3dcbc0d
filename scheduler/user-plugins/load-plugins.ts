/**
 * Loads user-written scheduler plugins from a TypeScript or JavaScript file and the files that it imports.
 * The loaded plugins can be added to a scheduler profile.
 */
import { readFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import type { PluginEntry } from '../core/profile.ts';
import { isolatedPlugin, type PluginFailure } from './isolated-plugin.ts';
import { PluginSandbox, sandboxErrorMessage } from './plugin-sandbox.ts';

export class UserPlugins {
  readonly entries: readonly PluginEntry[];
  readonly #listeners: ((failure: PluginFailure) => void)[] = [];

  /**
   * Loads plugins from `code`, which must be a CommonJS module. Throws ApiError Invalid if it is not a valid
   * plugin module.
   */
  constructor(code: string, file: string) {
    const sandbox = new PluginSandbox(code, file);
    const onFailure = (failure: PluginFailure): void => {
      for (const listener of this.#listeners) listener(failure);
    };
    this.entries = sandbox.plugins.map((description) => ({
      plugin: isolatedPlugin({ sandbox, description, onFailure }),
      weight: description.weight,
    }));
  }

  /** Registers a listener that is called once for each plugin that fails and is disabled. */
  onFailure(listener: (failure: PluginFailure) => void): void {
    this.#listeners.push(listener);
  }
}

/** Loads the plugins in a file. Throws ApiError Invalid, naming the file, if they cannot be loaded. */
export async function loadUserPlugins(file: string): Promise<UserPlugins> {
  return new UserPlugins(await pluginCodeOf(file), file);
}

/** Returns the file bundled as a single CommonJS module. A .cjs file is used unchanged. */
export async function pluginCodeOf(file: string): Promise<string> {
  try {
    return extname(file) === '.cjs' ? await readFile(file, 'utf8') : await bundled(file);
  } catch (error) {
    throw new ApiError(
      'Invalid',
      `cannot load scheduler plugins from ${file}: ${sandboxErrorMessage(error)}`,
    );
  }
}

async function bundled(file: string): Promise<string> {
  const { build } = await esbuild();
  const { outputFiles } = await build({
    entryPoints: [file],
    bundle: true,
    write: false,
    format: 'cjs',
    platform: 'neutral',
    target: 'node26',
    logLevel: 'silent',
  });
  return outputFiles[0]?.text ?? '';
}

/** Imports esbuild on demand. Only user plugins need it, so an installation may omit it. */
async function esbuild(): Promise<typeof import('esbuild')> {
  try {
    return await import('esbuild');
  } catch {
    throw new ApiError(
      'Invalid',
      'esbuild is not installed, but is needed to bundle TypeScript and ES module plugins: run npm install esbuild, or write the plugins as CommonJS (.cjs)',
    );
  }
}
