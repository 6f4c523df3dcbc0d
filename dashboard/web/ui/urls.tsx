/** URLs that users wrote. Only http and https become links, because other schemes can run scripts or programs. */
import { maxTextLength, shortText } from '../../protocol/short-texts.ts';
import { LocalUrl } from './local-url.tsx';
import { countText } from './units.ts';

const maxUrls = 50;
const maxShownLength = 200;

/** A longer URL may have been cut off by the server. */
const isLink = (url: string): boolean => url.length <= maxTextLength && /^https?:\/\/\S+$/i.test(url);

/** `total` counts the URLs that are not given, too. */
export function Urls({ of, total = of.length }: { of: readonly string[]; total?: number }) {
  const urls = of.slice(0, maxUrls);
  return (
    <ul class="urls">
      {urls.map((url, at) => (
        <li key={at}>
          {isLink(url) ? (
            <LocalUrl of={url}>
              {(local) => (
                <a href={local} target="_blank" rel="noreferrer">
                  {shortText(local, maxShownLength)}
                </a>
              )}
            </LocalUrl>
          ) : (
            shortText(url, maxShownLength)
          )}
        </li>
      ))}
      {total > urls.length && <li class="quiet">and {countText(total - urls.length)} more</li>}
    </ul>
  );
}
