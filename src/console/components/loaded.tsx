import type { ComponentChildren } from 'preact';
import type { Resource } from '../api/use-resource.ts';
import { Text } from './text.tsx';

type Props<Data> = {
  readonly resource: Resource<Data>;
  readonly children: (data: Data) => ComponentChildren;
};

/** Shows a placeholder while a resource loads, then its data, its error or both. */
export function Loaded<Data>({ resource: { data, error }, children }: Props<Data>) {
  if (data === undefined && error === undefined) {
    return <div class="skeleton" role="status" aria-busy="true" aria-label="Loading" />;
  }
  return (
    <>
      {error !== undefined && (
        <p class="notice error" role="alert">
          <Text>{error}</Text>
        </p>
      )}
      {data !== undefined && children(data)}
    </>
  );
}
