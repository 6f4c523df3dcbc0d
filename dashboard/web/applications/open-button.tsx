/** The button that logs the user in to the program behind an Ingress, if the Ingress offers that. */

import { useState } from 'preact/hooks';
import { loginAccountAnnotation } from '../../../api/kinds/networking/login-account.ts';
import { authenticatedRequest } from '../data/authenticated-request.ts';
import { useLive } from '../data/live.ts';
import { jsonPost } from '../data/request.ts';
import { fetchLocalUrl } from '../ui/local-url.tsx';
import { Notice } from '../ui/panels.tsx';

export function OpenButton({ namespace, name }: { namespace?: string | undefined; name: string }) {
  const { data } = useLive('object', { type: 'ingresses.networking.k8s.io', namespace, name });
  const [error, setError] = useState<string>();
  if (!data?.object?.metadata.annotations?.[loginAccountAnnotation]) return null;
  const open = async (): Promise<void> => {
    const request = { action: 'open', target: `ingress.networking.k8s.io/${name}`, namespace };
    const output = await (await authenticatedRequest('/actions', jsonPost(request))).text();
    const url = output.trimEnd().split('\n').at(-1)!;
    if (!url.startsWith('https://')) throw new Error(output);
    location.assign(await fetchLocalUrl(url));
  };
  return (
    <>
      <button
        type="button"
        class="primary"
        onClick={() => open().catch(({ message }: Error) => setError(message))}
      >
        Open {name}
      </button>
      {error && <Notice type="error">{error}</Notice>}
    </>
  );
}
