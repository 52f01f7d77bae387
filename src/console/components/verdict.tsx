import { type Application, summaryWithLag } from '../../admin/api/applications.ts';
import { Text } from './text.tsx';

type Props = { readonly application: Application };

/** With a warning, these verdicts mean that records wait and are not processed. */
const NOT_PROCESSING: readonly Application['verdict'][] = ['Failing', 'Stopped', 'Stalled'];

function toneOf({ trouble, verdict }: Application): string {
  if (trouble !== undefined) return NOT_PROCESSING.includes(verdict) ? 'error' : trouble;
  if (verdict === 'Healthy') return 'ok';
  return verdict === 'Stopped' || verdict === 'Unknown' ? 'neutral' : 'info';
}

export function VerdictBadge({ application }: Props) {
  return <span class={`badge ${toneOf(application)}`}>{application.verdict}</span>;
}

/**
 * The verdict and the protocol's state, beside the title of a group's page. The two can differ: a
 * group is Rebalancing during a warm-up, but Stable for the protocol.
 */
export function VerdictAndState({ application }: Props) {
  return (
    <>
      <VerdictBadge application={application} />
      <span class="muted">Protocol state: {application.state}</span>
    </>
  );
}

export function VerdictBanner({ application }: Props) {
  const { verdict, summary } = application;
  const text = verdict === 'Unknown' ? summaryWithLag(application) : summary;
  if (text === '') return null;
  return (
    <section class={`notice headline ${toneOf(application)}`} aria-label="Diagnosis">
      <Text>{`${verdict}: ${text}`}</Text>
    </section>
  );
}
