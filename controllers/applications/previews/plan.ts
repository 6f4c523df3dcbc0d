/**
 * Shares the previews that a namespace allows among its applications.
 *
 * Invariant: users write the lists of previews, so the work is linear in them, and lets other controllers run.
 */
import { maxPreviewsLabel } from '../../../api/kinds/applications/application-names.ts';
import type { Application, Namespace } from '../../../api/kinds/resources.ts';
import { forEachInTurns } from '../../../lib/in-turns.ts';
import { decidePreviews, type WantedPreview } from './decide.ts';

export interface PreviewPlan {
  wanted: WantedPreview[];
  /** For every application, the branches that exceed the limit. */
  refused: Map<Application, string[]>;
  /** The preview namespaces by name. */
  existing: Map<string, Namespace>;
  unwanted: Namespace[];
  limit: number;
}

const applicationsPerTurn = 10;

export async function planPreviews(
  parent: Namespace | undefined,
  applications: readonly Application[],
  namespaces: readonly Namespace[],
): Promise<PreviewPlan> {
  const existing = new Map(namespaces.map((each) => [each.metadata.name, each]));
  const limit = Math.trunc(Number(parent?.metadata.labels?.[maxPreviewsLabel])) || 0;
  const wanted: WantedPreview[] = [];
  const refused = new Map<Application, string[]>();
  // Namespaces that are being deleted count, because their tasks and volumes still exist.
  let room = limit - existing.size;
  const visit = (application: Application): void => {
    const decision = decidePreviews(application, existing, room);
    wanted.push(...decision.wanted);
    refused.set(application, decision.refused);
    room = decision.room;
  };
  await forEachInTurns(applications, visit, applicationsPerTurn);
  const kept = new Set(wanted.map(({ namespace }) => namespace));
  const unwanted = namespaces.filter(({ metadata }) => !kept.has(metadata.name));
  return { wanted, refused, existing, unwanted, limit };
}
