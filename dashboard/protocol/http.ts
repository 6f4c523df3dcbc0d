/** The bodies of the dashboard's HTTP requests and responses. Only the fields that the pages use are listed. */
import type { Health } from '../../api/meta/health.ts';
import type { ObjectAddress, ObjectReference } from './kinds.ts';

export interface ChainLink {
  object: ObjectReference;
  health?: Health | undefined;
}

export interface Remedy {
  description: string;
  command: string;
}

/** One entry of `gantry why` without an argument. */
export interface Problem {
  object: ObjectReference;
  health: Health;
  cause: string;
  certainty?: 'Known' | 'Suspected' | 'Unknown' | undefined;
  /** The first few of the `affectedCount` objects that are unhealthy because of this one. */
  affected: ChainLink[];
  affectedCount: number;
  remedies: Remedy[];
}

/** The result of `gantry why` for one object. */
export interface Diagnosis {
  cause?: string | undefined;
  suspects: { message: string }[];
  unknown?: string | undefined;
  chain: ChainLink[];
  evidence: { type: string; title: string; lines: string[] }[];
  remedies: Remedy[];
  details?: object | undefined;
  warnings: string[];
}

export interface ObjectVersion {
  /** The value for `gantry undo --to`. Unset for a deletion. */
  revision?: string | undefined;
  generation?: number | undefined;
  time?: string | undefined;
  by?: string | undefined;
  summary: string;
  images: string[];
  diff: string[];
}

export interface EditRequest extends ObjectAddress {
  /** The YAML with which the editor started. */
  original: string;
  edited: string;
  /** The `version` of the EditReview that the user accepted. If unset, the edit is only reviewed, not stored. */
  apply?: string | undefined;
}

export interface EditReview {
  /** Identifies the stored content to which the diff refers. */
  version: string;
  /** Lines as in `diff -u`. Empty if the edit changes nothing. */
  diff: string[];
  /** The edited fields that someone else has changed since the editor was opened. */
  conflicts: string[];
  warnings: string[];
  plan?: PlanSummary | undefined;
}

export interface PlanSummary {
  created: number;
  kept: number;
  terminated: number;
  queued: number;
  pending: number;
  /** Groups of new tasks with the same outcome, problems first. Empty if the user may not see the placement. */
  placements: { tasks: number; node?: string | undefined; note: string }[];
}

/** At most one of `password`, `sshKey` and `secretName` is set. */
export interface GitRequest {
  url: string;
  ref?: string | undefined;
  paths?: string[] | undefined;
  /** As `NAME=VALUE`. */
  values?: string[] | undefined;
  /** The patterns of the branches that get a preview. */
  previews?: string[] | undefined;
  /** The values of the previews, which get none of `values`. */
  previewValues?: string[] | undefined;
  username?: string | undefined;
  password?: string | undefined;
  sshKey?: string | undefined;
  knownHosts?: string | undefined;
  /** An existing Secret with the credentials. */
  secretName?: string | undefined;
}

/** Returns the name of the Secret that stores the `password` or `sshKey` of a GitRequest. */
export function credentialsSecretName(application: string): string {
  return `${application}-git-credentials`;
}

export interface ActionRequest {
  /** The name of the action, such as `restart`. */
  action: string;
  /** The object to act on, such as `job/web` or `deployment.apps/web`. */
  target: string;
  namespace?: string;
  replicas?: number;
  /** Whether a drain also evicts tasks that no controller would recreate. */
  force?: boolean;
  /** The revision that `undo` restores. Defaults to the one before the last change. */
  revision?: string;
  /** The release of an application to which `rollback` returns. Defaults to the previous one. */
  release?: number;
  /** The workflow step to approve, to reject or to retry from. */
  step?: string;
  /** The template of the catalog from which `create` makes an application. */
  template?: string;
  /** The YAML from which `create` makes an application, instead of a template. */
  manifests?: string;
  /** The repository from which `create` makes an application, instead of a template. */
  git?: GitRequest;
  /** The arguments of a template, as `NAME=VALUE`. */
  parameters?: string[];
}
