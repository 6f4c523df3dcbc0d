/** The building blocks of a page: its header, cards, notices, and the states of loading data. */
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import type { Loadable } from '../data/observed.ts';
import { StatusIcon, toneOf } from './status.tsx';

interface Parent {
  children?: ComponentChildren;
}

export function PageHeader({
  title,
  status,
  subtitle,
  children,
}: Parent & { title: string; status?: ComponentChildren; subtitle?: string }) {
  useEffect(() => {
    document.title = `${title} – Gantry`;
  }, [title]);
  return (
    <div class="page-header">
      <div>
        <div class="row">
          <h1>{title}</h1>
          {status}
        </div>
        {subtitle && <p class="quiet">{subtitle}</p>}
      </div>
      {children}
    </div>
  );
}

export function Card({ title, tools, children }: Parent & { title: string; tools?: ComponentChildren }) {
  return (
    <section class="card" aria-label={title}>
      <div class="card-header">
        <h2>{title}</h2>
        {tools}
      </div>
      {children}
    </section>
  );
}

export function Tabs({ tabs }: { tabs: readonly { title: string; href: string; isCurrent: boolean }[] }) {
  return (
    <nav class="tabs" aria-label="Sections">
      {tabs.map(({ title, href, isCurrent }) => (
        <a key={href} href={href} aria-current={isCurrent ? 'page' : undefined}>
          {title}
        </a>
      ))}
    </nav>
  );
}

const noticeStates = { error: 'Failed', warning: 'Degraded', success: 'Healthy' } as const;

export function Notice({ type, children }: Parent & { type: keyof typeof noticeStates }) {
  return (
    <div class={`notice ${toneOf(noticeStates[type])}`} role={type === 'error' ? 'alert' : 'status'}>
      <StatusIcon state={noticeStates[type]} />
      <div>{children}</div>
    </div>
  );
}

export function Empty({ title, children }: Parent & { title: string }) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children && <p>{children}</p>}
    </div>
  );
}

/** Renders the children with the data, or else the error or a placeholder. */
export function Loaded<T>({
  of: { data, error },
  children,
}: {
  of: Loadable<T>;
  children: (data: T) => ComponentChildren;
}) {
  if (data !== undefined) return <>{children(data)}</>;
  if (!error)
    return (
      <p class="loading" aria-busy="true">
        Loading…
      </p>
    );
  if (error.reason === 'Forbidden')
    return <Empty title="You do not have permission to see this">{error.message}</Empty>;
  return <Notice type="error">{error.message}</Notice>;
}

export function isBlank(value: ComponentChildren): boolean {
  return Array.isArray(value) ? value.length === 0 : !value && value !== 0;
}

/** Lists names with their values. Blank values are left out. */
export function Facts({ of }: { of: Record<string, ComponentChildren> }) {
  const facts = Object.entries(of).filter(([, value]) => !isBlank(value));
  return (
    <dl class="facts">
      {facts.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function tags(texts: readonly string[] = []): ComponentChildren[] {
  return texts.map((text, at) => (
    <code key={at} class="tag">
      {text}
    </code>
  ));
}

export function pairTags(pairs: Readonly<Record<string, string>> = {}): ComponentChildren[] {
  return tags(
    Object.entries(pairs).map(
      ([key, value]) => `${key}=${value.length > 200 ? `${value.slice(0, 200)}…` : value}`,
    ),
  );
}
