/** What the renderers get and return. Each turns one kind of source in a checkout into manifests. */

import type { Manifest } from '../../apply/manifest.ts';
import type { BuildTools } from '../../build/build-tools.ts';
import type { AppAccess } from '../app-access.ts';
import type { HelmRelease } from '../helm/helm-records.ts';
import type { DecryptedFiles } from './encrypted-files.ts';
import type { ToolContext } from './run-tool.ts';

export interface ChartRendering {
  release: HelmRelease;
  isUpgrade: boolean;
  /** The hooks that do not run in this installation or upgrade. */
  otherHooks: Manifest[];
  /** The fields in which two renderings differ, by the name of their object. */
  randomFields: Map<string, string[]>;
}

export interface RenderRequest extends ToolContext {
  access: AppAccess;
  /** Normalized paths relative to `directory`, which is the root of the checkout. All of them exist. */
  paths: readonly string[];
  /** The full ID of the commit that is checked out. */
  commit: string;
  values: Readonly<Record<string, string>>;
  /** The name of the preview, if the application is one. */
  preview: string | undefined;
  decrypted: DecryptedFiles;
  buildTools: BuildTools;
  /** Receives what Helm has rendered beside the manifests, if the paths are a chart. */
  onChart(rendering: ChartRendering): void;
  onWarning(text: string): void;
  /** Receives the output of builds. */
  onLog(line: string): void;
}
