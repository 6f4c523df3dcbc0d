/** What the renderers get and return. Each turns one kind of source in a checkout into manifests. */

import type { BuildTools } from '../../build/build-tools.ts';
import type { AppAccess } from '../app-access.ts';
import type { DecryptedFiles } from './encrypted-files.ts';
import type { ToolContext } from './run-tool.ts';

export interface RenderRequest extends ToolContext {
  access: AppAccess;
  /** Normalized paths relative to `directory`, which is the root of the checkout. All of them exist. */
  paths: readonly string[];
  /** The full ID of the commit that is checked out. */
  commit: string;
  values: Readonly<Record<string, string>>;
  /** The name of the preview, if the application is one. */
  preview: string | undefined;
  isFirstRelease: boolean;
  decrypted: DecryptedFiles;
  buildTools: BuildTools;
  onWarning(text: string): void;
  /** Receives the output of builds. */
  onLog(line: string): void;
}
