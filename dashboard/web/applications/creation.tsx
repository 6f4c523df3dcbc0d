/** Sends a form that creates an application, and carries the server's warnings over to the application's page. */
import { BehaviorSubject } from 'rxjs';
import type { ActionRequest } from '../../protocol/http.ts';
import type { ObjectAddress } from '../../protocol/kinds.ts';
import { authenticatedRequest } from '../data/authenticated-request.ts';
import { useSubject } from '../data/observed.ts';
import { jsonPost } from '../data/request.ts';
import { objectAddress } from '../state/routing.ts';
import { Notice } from '../ui/panels.tsx';

const lastCreated = new BehaviorSubject({ page: '', warnings: [] as string[] });

/** Opens the page of the application once it exists. That page shows whether it becomes healthy. */
export async function createAndOpen(request: ActionRequest): Promise<void> {
  const { target, namespace } = request;
  const output = await (await authenticatedRequest('/actions', jsonPost(request))).text();
  if (!output.endsWith(`${target} created\n`)) throw new Error(output);
  const page = objectAddress({ type: 'applications', namespace, name: target.replace('application/', '') });
  lastCreated.next({ page, warnings: [...new Set(output.match(/^Warning: .*/gm))] });
  location.hash = page;
}

export function CreationWarnings({ address }: { address: ObjectAddress }) {
  const { page, warnings } = useSubject(lastCreated);
  if (page !== objectAddress(address) || warnings.length === 0) return null;
  return <Notice type="warning">{warnings.join('\n')}</Notice>;
}
