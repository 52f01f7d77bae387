import type { ComponentChildren } from 'preact';
import { isBadLink, type Resource } from '../api/use-resource.ts';
import { LiveViewLink } from './live-view-link.tsx';
import { Text } from './text.tsx';

type Props<Data> = {
  readonly resource: Resource<Data>;
  /** Whether the page's URL selects the resource, so that a link can name one that does not exist. */
  readonly isLinked?: boolean;
  readonly children: (data: Data) => ComponentChildren;
};

/** Shows a placeholder while a resource loads, then its data, its error or both. */
export function Loaded<Data>({
  resource: { data, error, status },
  isLinked,
  children,
}: Props<Data>) {
  if (data === undefined && error === undefined) {
    return <div class="skeleton" role="status" aria-busy="true" aria-label="Loading" />;
  }
  return (
    <>
      {error !== undefined && (
        <p class="notice error row" role="alert">
          <Text>{error}</Text>
          {isLinked && isBadLink(status) && <LiveViewLink />}
        </p>
      )}
      {data !== undefined && children(data)}
    </>
  );
}
