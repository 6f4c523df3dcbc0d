/** The client with which commands write manifests. The API server sees one object at a time, not the whole file. */
import type { Client } from '../../client/client.ts';
import type { Output } from '../../lib/terminal/output.ts';
import type { DesiredObject } from '../../operations/apply/manifest-objects.ts';
import { falseTemplateWarnings } from '../../operations/apply/template-names.ts';
import { printServerWarning } from '../output/server-warning.ts';
import type { Session } from '../session.ts';

/** Returns a client that does not warn of a missing WorkflowTemplate if the manifests define it. */
export function manifestClient(session: Session, wanted: readonly DesiredObject[], io: Output): Client {
  const endings = falseTemplateWarnings(wanted.map(({ object }) => object));
  if (endings.length === 0) return session.client;
  return session.withWarningHandler((text) => {
    if (!endings.some((ending) => text.endsWith(ending))) printServerWarning(io, text);
  });
}
