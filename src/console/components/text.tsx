import { escapeLine } from '../../lib/escape.ts';

/** Shows text that may contain a client's ids, with control characters made visible. */
export function Text({ children }: { readonly children: string }) {
  return <bdi>{escapeLine(children)}</bdi>;
}

/**
 * Shows an id on one line. An id that does not fit loses its start, because the ids of one
 * application differ at their ends. The tooltip has the whole id.
 */
export function Id({ children }: { readonly children: string }) {
  const text = escapeLine(children);
  return (
    <span class="id keeps-end" title={text}>
      <bdi>{text}</bdi>
    </span>
  );
}

/** Like {@link Id}, for a text that matters most at its start. */
export function Line({ children }: { readonly children: string }) {
  const text = escapeLine(children);
  return (
    <bdi class="id" title={text}>
      {text}
    </bdi>
  );
}
