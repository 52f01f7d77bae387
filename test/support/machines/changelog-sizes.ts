import { type ChangelogSizes, NOT_MEASURED } from '../../../machines/model/changelog-sizes.ts';

/** Parses `none`, or a topic with the size of each partition, such as `log:0,20000`. */
export function readChangelogSizes(text: string, measuredAtMs: number): ChangelogSizes {
  if (text === 'none') return NOT_MEASURED;
  const [topic = '', sizes = ''] = text.split(':');
  const byPartition = new Map(sizes.split(',').map(BigInt).entries());
  return { measuredAtMs, byTopic: new Map([[topic, byPartition]]) };
}
