import type { Result } from '../../api/request.ts';
import { Text } from '../../components/text.tsx';

export type DrainRoute = 'drain' | 'undrain';

/** Describes a request to start or undo a drain that is pending or has failed. */
export type DrainReport = {
  readonly text: string;
  readonly tone: 'warning' | 'error';
};

const NOT_FOUND = 404;

/**
 * Returns undefined for a success, because the table of drains shows the present state.
 *
 * @param result Undefined while the request is pending.
 */
export function drainReport(
  route: DrainRoute,
  name: string,
  result?: Result<unknown>,
): DrainReport | undefined {
  const subject = `The drain of ${name}`;
  const isStart = route === 'drain';
  if (result === undefined) {
    const text = isStart
      ? `${subject} was requested, and may still start.`
      : `${subject} may still be undone, because the request was sent.`;
    return { text, tone: 'warning' };
  }
  const { error, status } = result;
  if (error === undefined) return undefined;
  // The server knows only the id of a process that has left.
  if (status === NOT_FOUND) return { text: `${name} has left the group.`, tone: 'error' };
  if (status !== undefined && status < 500) return { text: error, tone: 'error' };
  const outcome = isStart ? 'started' : 'been undone';
  const cause = status === undefined ? 'The coordinator did not respond' : error.replace(/\.$/, '');
  return {
    text: `${cause}. ${subject} may have ${outcome}. It is safe to try again.`,
    tone: 'error',
  };
}

export function DrainNotice({ report: { text, tone } }: { readonly report: DrainReport }) {
  return (
    <p class={`notice ${tone}`} role={tone === 'error' ? 'alert' : 'status'}>
      <Text>{text}</Text>
    </p>
  );
}
