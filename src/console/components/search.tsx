import { useRef } from 'preact/hooks';
import { setParameters, useRoute } from '../lib/route.ts';
import { searchMatcher } from '../lib/search-matcher.ts';
import { useShortcut } from '../lib/use-shortcut.ts';

/** A search box whose text is stored in the URL parameter `q`. */
export function Search({ label }: { readonly label: string }) {
  const input = useRef<HTMLInputElement>(null);
  useShortcut('/', () => input.current?.focus());
  return (
    <input
      ref={input}
      type="search"
      aria-label={label}
      aria-keyshortcuts="/"
      placeholder={label}
      value={useRoute().parameters['q'] ?? ''}
      onInput={({ currentTarget }) => setParameters({ q: currentTarget.value, page: undefined })}
    />
  );
}

/** Returns a function that tests whether any of its arguments matches the search text. */
export function useSearch(): (...texts: readonly (string | null)[]) => boolean {
  const query = (useRoute().parameters['q'] ?? '').trim();
  const matches = searchMatcher(query);
  return (...texts) => query === '' || texts.some((text) => text !== null && matches(text));
}
