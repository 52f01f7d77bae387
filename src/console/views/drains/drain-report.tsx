import type { Result } from '../../api/request.ts';
import { Text } from '../../components/text.tsx';

export type DrainRoute = 'drain' | 'undrain';

/** What is known about the latest request to start or undo a drain. */
export type DrainReport = {
  readonly text: string;
  readonly tone: 'info' | 'warning' | 'error';
};

const NOT_FOUND = 404;

/** @param result Undefined while the request is pending. */
export function drainReport(
  route: DrainRoute,
  name: string,
  result?: Result<unknown>,
): DrainReport {
  const subject = `The drain of ${name}`;
  const isStart = route === 'drain';
  if (result === undefined) {
    const text = isStart
      ? `${subject} was requested, and may still start.`
      : `${subject} may still be undone, because the request was sent.`;
    return { text, tone: 'warning' };
  }
  const { error, status } = result;
  const outcome = isStart ? 'started' : 'been undone';
  if (error === undefined) return { text: `${subject} has ${outcome}.`, tone: 'info' };
  // The server knows only the id of a process that has left.
  if (status === NOT_FOUND) return { text: `${name} has left the group.`, tone: 'error' };
  if (status !== undefined && status < 500) return { text: error, tone: 'error' };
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
