import { NO_APPLICATION_DEFAULTS, sameApplicationDefaults } from '../model/application-defaults.ts';
import { NO_KNOWN_TOPICS } from '../model/known-topics.ts';
import type { DecisionBuilder } from './decision-builder.ts';
import type { GroupMetadataRecord } from './records.ts';

/** Writes the group metadata record. The fields that `changes` omits keep their values. */
export function writeGroupMetadata(
  builder: DecisionBuilder,
  changes: Partial<NonNullable<GroupMetadataRecord['value']>>,
): void {
  const { group } = builder;
  const {
    knownTopics = group.knownTopics,
    applicationDefaults = group.applicationDefaults,
    unloggedStores,
    ...fields
  } = { unloggedStores: group.unloggedStores, ...changes };
  const hasDefaults = !sameApplicationDefaults(applicationDefaults, NO_APPLICATION_DEFAULTS);
  builder.write({
    type: 'groupMetadata',
    groupId: group.groupId,
    value: {
      groupEpoch: group.groupEpoch,
      metadataHash: group.metadataHash,
      validatedTopologyEpoch: group.validatedTopologyEpoch,
      lastAssignmentConfigs: group.lastAssignmentConfigs,
      storedDescriptionTopologyEpoch: group.storedDescriptionTopologyEpoch,
      failedDescriptionTopologyEpoch: group.failedDescriptionTopologyEpoch,
      ...fields,
      ...(knownTopics !== NO_KNOWN_TOPICS && { knownTopics }),
      ...(hasDefaults && { applicationDefaults }),
      ...(unloggedStores !== undefined && { unloggedStores }),
    },
  });
}
