/** Keeps the list of tolerated differences short, and generates its page of the manual. Update with `vitest run -u`. */
import { expect, it } from 'vitest';
import { tolerated } from './tolerated.ts';

it('the list has at most 15 entries', () => {
  expect(tolerated.length).toBeLessThanOrEqual(15);
});

it('the manual has the current list', async () => {
  const page = `# API responses that differ from Kubernetes

<!-- Generated from test/api/differential/tolerated.ts. Do not edit. -->

A [test](../../test/README.md#comparison-with-kube-apiserver) generates valid and invalid objects of each kind from
the OpenAPI schema of kube-apiserver 1.34. It sends them to both servers, and compares their responses to creates,
updates, patches, lists, watches and deletions. It tolerates these differences. For differences in what happens to
an object afterwards, see [Differences from Kubernetes](kubernetes-differences.md).

| Difference | Reason |
|---|---|
${tolerated.map(({ difference, reason }) => `| ${difference} | ${reason} |`).join('\n')}
`;
  await expect(page).toMatchFileSnapshot('../../../docs/reference/api-differences.md');
});
