/**
 * The properties of an application that its group keeps as defaults. They rank below every config
 * that an operator has set for the group or the server.
 */
export type ApplicationDefaults = {
  /** `num.standby.replicas`. It can exceed the server's limit, which applies when it is used. */
  readonly numStandbyReplicas: number;
  /** `rack.aware.assignment.tags`, joined by commas. */
  readonly rackAwareAssignmentTags: string;
};

/** These equal the defaults of Kafka Streams and of the server, so they are not stored. */
export const NO_APPLICATION_DEFAULTS: ApplicationDefaults = {
  numStandbyReplicas: 0,
  rackAwareAssignmentTags: '',
};

/** The least with which a group has standbys, unless an operator's config turns them off. */
export const ONE_STANDBY: ApplicationDefaults = {
  ...NO_APPLICATION_DEFAULTS,
  numStandbyReplicas: 1,
};

export const STANDBYS_PROPERTY = 'num.standby.replicas';
export const TAGS_PROPERTY = 'rack.aware.assignment.tags';

export function sameApplicationDefaults(a: ApplicationDefaults, b: ApplicationDefaults): boolean {
  return (
    a.numStandbyReplicas === b.numStandbyReplicas &&
    a.rackAwareAssignmentTags === b.rackAwareAssignmentTags
  );
}
