/** The link from any object to its application. */
import { applicationKeyOf } from '../../../api/kinds/applications/application-state.ts';
import { type AnyObject, splitKey } from '../../../api/meta/object-meta.ts';
import { nameSelector } from '../../protocol/live.ts';
import { useLive } from '../data/live.ts';
import { objectAddress } from '../state/routing.ts';

export function PartOfApplication({ object }: { object: AnyObject }) {
  const { namespace, name } = splitKey(applicationKeyOf(object) ?? '');
  return namespace && name ? <LinkIfExists namespace={namespace} name={name} /> : null;
}

/** An object can name an application that does not exist, as a claim does after its application is deleted. */
function LinkIfExists({ namespace, name }: { namespace: string; name: string }) {
  const type = 'applications';
  const { data } = useLive('objects', { type, namespace, fieldSelector: nameSelector(name) });
  if (!data?.total) return null;
  return (
    <>
      , part of the application <a href={objectAddress({ type, namespace, name })}>{name}</a>
    </>
  );
}
