/**
 * Collects what `gantry doctor --test` observes, and turns it into findings.
 *
 * Invariant: a step is `ok` only for the nodes on which it was seen to pass.
 */
import { someNames } from '../../lib/name-list.ts';

const steps = [
  'setup',
  'tasks',
  'logs',
  'exec',
  'network',
  'dns',
  'services',
  'volume',
  'outbound',
  'cleanup',
] as const;
export type TestStep = (typeof steps)[number];

/** Its fields are also the keys of the command's JSON output. */
export interface TestFinding {
  check: TestStep;
  /** A warning means that the step could not be tested, or that the cluster may not be at fault. */
  status: 'ok' | 'warning' | 'failure';
  message: string;
  /** What the user should look at. Set for every warning and failure. */
  advice?: string;
  /** All nodes that a problem concerns. The message may name only the first few. */
  nodes?: string[];
}

export interface Problem {
  message: string;
  advice: string;
}

interface Observation extends Omit<TestFinding, 'nodes'> {
  node: string;
}

export class TestResults {
  readonly #nodeCount: number;
  readonly #observations: Observation[] = [];
  readonly #others: TestFinding[] = [];

  constructor(nodeCount: number) {
    this.#nodeCount = nodeCount;
  }

  pass(check: TestStep, node: string, message: string): void {
    this.#observations.push({ check, node, status: 'ok', message });
  }

  fail(check: TestStep, node: string, problem: Problem): void {
    this.#observations.push({ check, node, status: 'failure', ...problem });
  }

  warn(check: TestStep, node: string, problem: Problem): void {
    this.#observations.push({ check, node, status: 'warning', ...problem });
  }

  skip(check: TestStep, node: string, { message, advice }: Problem): void {
    this.warn(check, node, { message: `not tested: ${message}`, advice });
  }

  /** Adds a finding that does not concern exactly one node. */
  add(finding: TestFinding): void {
    this.#others.push(finding);
  }

  /** Returns the findings in the order of the steps. Nodes with the same result share a finding. */
  findings(): TestFinding[] {
    const groups = Map.groupBy(
      this.#observations,
      ({ check, status, message }) => `${check} ${status} ${message}`,
    );
    const merged = [...groups.values()].map((group): TestFinding => {
      const { node: _node, ...finding } = group[0]!;
      const nodes = [...new Set(group.map(({ node }) => node))].sort();
      if (finding.status === 'ok')
        return { ...finding, message: `${nodes.length} of ${this.#nodeCount} nodes: ${finding.message}` };
      const names = `${nodes.length > 1 ? 'nodes' : 'node'} ${someNames(nodes)}`;
      return { ...finding, message: `${names}: ${finding.message}`, nodes };
    });
    return [...merged, ...this.#others].sort(
      (left, right) =>
        steps.indexOf(left.check) - steps.indexOf(right.check) || left.message.localeCompare(right.message),
    );
  }
}
