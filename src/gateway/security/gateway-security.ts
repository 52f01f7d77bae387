import type { SaslBackend } from '../../server/security/listener/sasl-backend.ts';
import type { Forwarder } from '../proxy/forward.ts';
import { AuthorizationLayer } from './authorization-layer.ts';
import { ClusterAuthorizer, type ClusterAuthorizerDependencies } from './cluster-authorizer.ts';
import { MemberTopicCreator, type MemberTopicCreatorDependencies } from './member-topic-creator.ts';
import { saslPassThrough } from './sasl-pass-through.ts';

type Dependencies = ClusterAuthorizerDependencies &
  Omit<MemberTopicCreatorDependencies, 'authorizer'> & { readonly forwarder: Forwarder };

/** The components with which a gateway leaves authentication and authorization to the cluster. */
export type GatewaySecurity = {
  readonly saslBackend: SaslBackend;
  readonly authorizer: ClusterAuthorizer;
  readonly topicCreator: MemberTopicCreator;
  readonly layer: AuthorizationLayer;
};

export function createGatewaySecurity(deps: Dependencies): GatewaySecurity {
  const authorizer = new ClusterAuthorizer(deps);
  const topicCreator = new MemberTopicCreator({ ...deps, authorizer });
  return {
    saslBackend: saslPassThrough(deps.forwarder),
    authorizer,
    topicCreator,
    layer: new AuthorizationLayer({ ...deps, authorizer }),
  };
}
