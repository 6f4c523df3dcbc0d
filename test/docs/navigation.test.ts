/** Checks that a reader can find each page from the index, and each feature by its standard name. */
import { dirname, join, relative } from 'node:path';
import { expect, it } from 'vitest';
import { textOf } from '../structure/source-tree.ts';
import { documents, headingsIn } from './manual.ts';

const pages = documents.filter((document) => document.startsWith('docs/'));

/** The terms that users of Kubernetes, Nomad and Borg search for. */
const searchTerms = `
  requirements, installation, uninstall, air-gapped, rootless, tutorial, glossary, kubectl, Helm, Kustomize,
  batch jobs, cron jobs, workflows, Deployments, StatefulSets, DaemonSets, Pods, init containers, sidecars,
  rolling updates, rollback, canary, health checks, liveness, readiness, graceful shutdown, ConfigMaps, Secrets,
  environment variables, requests and limits, QoS, GPUs, persistent volume, storage classes, CSI, images,
  private registries, horizontal autoscaling, vertical autoscaling, cluster autoscaling, scale to zero,
  dry run, server-side apply, node selectors, affinity, taints, tolerations, topology spread, priority,
  preemption, gang scheduling, queues, fair sharing, reservations, overcommit, bin packing, drain, cordon,
  disruption budgets, eviction, DNS, service discovery, NodePort, Ingress, Gateway API, TLS, ACME, mutual TLS,
  load balancers, network policies, IPv6, CNI, bandwidth, port forwarding, high availability, upgrades, backup,
  restore, disaster recovery, quorum, etcd, monitoring, metrics, Prometheus, alerts, logging, dashboard,
  production checklist, troubleshooting, CrashLoopBackOff, OOMKilled, authentication, OIDC, service account,
  RBAC, multi-tenancy, namespace, resource quota, LimitRange, Pod security, audit log, encryption at rest,
  key rotation, revocation, hardening, threat model, firewall, controller, custom resources, admission webhooks,
  leader election, scheduler plugins, Mesos, Spark`
  .split(',')
  .map((term) => term.trim());

it('each standard term is in a heading of the manual', () => {
  const headings = pages
    .filter((page) => !/^docs\/(design|reference)\//.test(page))
    .flatMap((page) => headingsIn(textOf(page)))
    .map((heading) => heading.toLowerCase());
  const missing = searchTerms.filter(
    (term) => !headings.some((heading) => heading.includes(term.toLowerCase())),
  );
  expect(missing).toEqual([]);
});

it('the index links to each page by its title, and no two pages have the same title', () => {
  const links = [...textOf('docs/README.md').matchAll(/^\| \[(.+?)\]\((\S+)\)/gm)];
  const titles = links.map(([, title]) => title);
  expect(titles.length).toBeGreaterThan(100);
  expect(links.map(([, , page]) => textOf(`docs/${page}`).split('\n')[0])).toEqual(
    titles.map((title) => `# ${title}`),
  );
  expect(titles.filter((title, at) => titles.indexOf(title) !== at)).toEqual([]);
});

it('each page is listed in the nearest index above it', () => {
  const indexOf = (page: string, folder = dirname(page)): string => {
    const index = join(folder, 'README.md');
    return index !== page && documents.includes(index) ? index : indexOf(page, dirname(folder));
  };
  const isListed = (page: string): boolean => {
    const index = indexOf(page);
    const link = relative(dirname(index), page);
    return [`](${link})`, `](${link}#`].some((form) => textOf(index).includes(form));
  };
  expect(pages.filter((page) => !isListed(page))).toEqual([]);
});
