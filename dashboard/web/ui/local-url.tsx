/** Gives URLs the ports that a local cluster has opened on the user's machine. */
import type { VNode } from 'preact';
import { withLocalPort } from '../../../api/kinds/networking/localhost.ts';
import { fetchJson, useFetched } from '../data/fetched.ts';

interface Props {
  of: string;
  children: (url: string) => VNode;
}

const path = '/local-urls';
const mayBeLocal = (url: string): boolean => url.includes('localhost');

export function LocalUrl(props: Props) {
  return mayBeLocal(props.of) ? <Fetched {...props} /> : props.children(props.of);
}

function Fetched({ of: url, children }: Props) {
  return children(withLocalPort(url, useFetched<string[]>(path, { everyMs: 5000 }).data ?? []));
}

export async function fetchLocalUrl(url: string): Promise<string> {
  return mayBeLocal(url) ? withLocalPort(url, await fetchJson<string[]>(path)) : url;
}
