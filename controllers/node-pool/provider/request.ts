/**
 * What a provider is told, and what it may answer.
 */
import { templateLabels, templateResources } from '../../../api/kinds/autoscaling/pool-template.ts';
import type { Machine, NodePool } from '../../../api/kinds/resources.ts';
import { dnsSubdomainError } from '../../../api/meta/names.ts';
import type { ResourceList } from '../../../api/meta/quantity.ts';
import type { Answer } from '../machine-step.ts';

export type Verb = 'provision' | 'release';

/** As JSON: on the standard input of a program, and as the body of a webhook's request. */
export interface MachineRequest {
  /** The same id comes again when it is not known how the last call ended: no second machine may come of it. */
  do: Verb;
  machine: string;
  pool: string;
  /** Its node, if it has joined. */
  node?: string;
  /** What the machine is to be like: for the agent's --labels and --taints. */
  resources: ResourceList;
  labels: Record<string, string>;
  taints: string[];
}

export function machineRequest(pool: NodePool, verb: Verb, { id, node }: Machine): MachineRequest {
  const { template } = pool.spec;
  return {
    do: verb,
    machine: id,
    pool: pool.metadata.name,
    ...(node === undefined ? {} : { node }),
    resources: templateResources(template),
    labels: templateLabels(pool, id),
    taints: template.taints.map(({ key, value = '', effect }) => `${key}${value && `=${value}`}:${effect}`),
  };
}

/** The same for programs that read no JSON. */
export function environmentOf(request: MachineRequest): Record<string, string> {
  const { machine, pool, node = '', resources, labels, taints } = request;
  return {
    GANTRY_DO: request.do,
    GANTRY_MACHINE: machine,
    GANTRY_POOL: pool,
    GANTRY_NODE: node,
    GANTRY_CPU: resources['cpu'] ?? '',
    GANTRY_MEMORY: resources['memory'] ?? '',
    GANTRY_LABELS: Object.entries(labels)
      .map(([key, value]) => `${key}=${value}`)
      .join(','),
    GANTRY_TAINTS: taints.join(','),
  };
}

/** Of an answer, or of the words of a failure, nobody needs more. */
export const maxAnswerBytes = 65_536;
const maxWords = 500;

/** Success may say by which name the node joins: `{"node": "ip-10-0-0-7"}`. Any other text says nothing. */
export function readAnswer(text: string): Answer {
  const last = text.trim().split('\n').at(-1) ?? '';
  if (!last.startsWith('{')) return { ok: true };
  let said: unknown;
  try {
    said = JSON.parse(last);
  } catch {
    return { ok: true };
  }
  const { node } = said as { node?: unknown };
  if (node === undefined || node === null || node === '') return { ok: true };
  if (typeof node !== 'string' || dnsSubdomainError(node))
    return {
      ok: false,
      message: `answered with the node ${wordsOf(JSON.stringify(node))}, which is no name of one`,
    };
  return { ok: true, node };
}

/** Somebody else's text as one line of plain text. */
export function wordsOf(text: string): string {
  const plain = text
    // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what is taken out
    .replace(/\u001b\[[0-9;?]*[ -/]*[@-~]/g, '')
    .replace(/[\p{C}\s]+/gu, ' ')
    .trim();
  return plain.length > maxWords ? `…${plain.slice(-maxWords)}` : plain;
}
