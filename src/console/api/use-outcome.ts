import { useContext, useLayoutEffect, useState } from 'preact/hooks';
import { ConnectionStatus } from './live-updates.ts';

/**
 * Holds what a request came to, such as a refusal, for as long as that can still be true. The
 * outcome is dropped when `situation` changes, and when live updates return after an interruption.
 */
export function useOutcome<Outcome>(situation: string) {
  const [outcome, setOutcome] = useState<Outcome>();
  const isLive = useContext(ConnectionStatus) === 'live';
  useLayoutEffect(() => setOutcome(undefined), [situation]);
  useLayoutEffect(() => {
    if (isLive) setOutcome(undefined);
  }, [isLive]);
  return [outcome, setOutcome] as const;
}
