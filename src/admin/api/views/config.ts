import type { ConfigResources } from '../../../server/ports.ts';
import type { ConfigResponse } from '../types.ts';

/** Lists a group's effective settings as DescribeConfigs does, without those of other group types. */
export function configView(
  groupId: string,
  configs: Pick<ConfigResources, 'describe'> | undefined,
): ConfigResponse {
  return {
    settings: (configs?.describe(groupId) ?? [])
      .filter(({ name }) => name.startsWith('streams.'))
      .map(({ name, value, source }) => ({ name, value, source })),
  };
}
