import {
  type ClientPropertiesInput,
  loadClientProperties,
} from '../../../src/config/client-properties.ts';
import type { ClientSecurity } from '../../../src/security/client/client-security.ts';

export function clientSecurityOf(
  properties: NonNullable<ClientPropertiesInput['properties']>,
): ClientSecurity {
  return loadClientProperties({ properties }).security;
}

export function readClientSecurity(file: string): ClientSecurity {
  return loadClientProperties({ file }).security;
}
