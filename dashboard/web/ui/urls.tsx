/** URLs that users wrote. Only http and https become links, because other schemes can run scripts or programs. */
import { LocalUrl } from './local-url.tsx';
import { countText } from './units.ts';

/** `total` counts the URLs that are not given, too. */
export function Urls({ of: urls, total = urls.length }: { of: readonly string[]; total?: number }) {
  return (
    <ul class="urls">
      {urls.map((url, at) => (
        <li key={at}>
          {/^https?:\/\/\S+$/i.test(url) ? (
            <LocalUrl of={url}>
              {(local) => (
                <a href={local} target="_blank" rel="noreferrer">
                  {local}
                </a>
              )}
            </LocalUrl>
          ) : (
            url
          )}
        </li>
      ))}
      {total > urls.length && <li class="quiet">and {countText(total - urls.length)} more</li>}
    </ul>
  );
}
