import { expect } from 'chai';
import { resolveConfig } from '../../src/config/resolve.ts';
import { SASL_GATEWAY_SETTINGS } from '../support/fake-kafka/fake-security.ts';
import { createAuthority } from '../support/security/certificates.ts';

const resolving = (flags: Record<string, string>) => () =>
  resolveConfig({ flags: { 'upstream.bootstrap.servers': '127.0.0.1:9093', ...flags } });

describe("the combination of a gateway's client and upstream protocols", () => {
  it('needs SASL on both sides or on neither', () => {
    expect(resolving(SASL_GATEWAY_SETTINGS)).not.to.throw();
    expect(resolving({ 'upstream.security.protocol': 'SSL' })).not.to.throw();
    expect(resolving({ ...SASL_GATEWAY_SETTINGS, 'security.protocol': 'PLAINTEXT' })).to.throw(
      'Set security.protocol to SASL_SSL',
    );
    expect(resolving({ 'security.protocol': 'SASL_PLAINTEXT', 'admin.port': 'off' })).to.throw(
      'cannot verify their credentials',
    );
  });

  it("shares Headgate's certificate identity only on request", () => {
    const { cert, key } = createAuthority().issue('headgate');
    const mutualTls = {
      'upstream.security.protocol': 'SSL',
      'upstream.ssl.keystore.type': 'PEM',
      'upstream.ssl.keystore.certificate.chain': cert,
      'upstream.ssl.keystore.key': key,
    };
    expect(resolving(mutualTls)).to.throw("every client would get the rights of Headgate's");
    expect(resolving({ ...mutualTls, 'gateway.allow.shared.identity': 'true' })).not.to.throw();
    expect(
      resolving({
        ...mutualTls,
        ...SASL_GATEWAY_SETTINGS,
        'upstream.security.protocol': 'SASL_SSL',
      }),
    ).not.to.throw();
  });
});

describe('clients without TLS in front of brokers with TLS', () => {
  const upstreams = {
    SSL: { 'upstream.security.protocol': 'SSL' },
    SASL_SSL: { ...SASL_GATEWAY_SETTINGS, 'upstream.security.protocol': 'SASL_SSL' },
  };
  const exposures = [
    { host: '0.0.0.0', 'advertised.host': 'localhost' },
    { host: '::', 'advertised.host': 'headgate' },
    { host: '192.0.2.1' },
    { 'gateway.addresses': '1=127.0.0.1:9101,2=192.0.2.1:9102' },
  ];

  for (const [protocol, upstream] of Object.entries(upstreams)) {
    it(`are refused beyond loopback with ${protocol}, unless they are allowed`, () => {
      const tls = {
        'security.protocol': protocol,
        'ssl.certificate.location': 'tls.crt',
        'ssl.key.location': 'tls.key',
      };
      for (const exposure of exposures) {
        const flags = { ...upstream, ...exposure };
        expect(resolving(flags)).to.throw(
          `${Object.keys(exposure)[0]} is not limited to loopback. Set security.protocol=${protocol},`,
        );
        expect(resolving({ ...flags, ...tls })).not.to.throw();
        expect(resolving({ ...flags, 'gateway.allow.plaintext.clients': 'true' })).not.to.throw();
      }
      expect(resolving({ ...upstream, host: '::1' })).not.to.throw();
    });
  }

  it('does not concern brokers without TLS', () => {
    for (const exposure of exposures)
      expect(resolving({ ...SASL_GATEWAY_SETTINGS, ...exposure })).not.to.throw();
  });
});

describe('gateway.client.keys.dir', () => {
  const WITH_KEYS = {
    'gateway.client.keys.dir': 'keys',
    'security.protocol': 'SSL',
    'ssl.certificate.location': 'tls.crt',
    'ssl.key.location': 'tls.key',
    'ssl.client.auth': 'required',
    'ssl.ca.location': 'ca.crt',
    'admin.port': 'off',
    'upstream.security.protocol': 'SSL',
  };

  it("starts at the properties file, and satisfies a broker's authorizer.class.name", () => {
    const text = 'gateway.client.keys.dir=keys\nauthorizer.class.name=StandardAuthorizer';
    const { 'gateway.client.keys.dir': _, ...flags } = WITH_KEYS;
    const { config } = resolveConfig({
      properties: { file: '/etc/headgate/server.properties', text },
      flags: { ...flags, 'upstream.bootstrap.servers': '127.0.0.1:9093' },
    });
    expect(config.upstream?.clientKeysDir).to.equal('/etc/headgate/keys');
  });

  const excluded = [
    [{ 'upstream.bootstrap.servers': '' }, 'set upstream.bootstrap.servers'],
    [{ 'gateway.allow.shared.identity': 'true' }, 'Remove gateway.allow.shared.identity'],
    [{ 'ssl.client.auth': 'requested' }, 'ssl.client.auth=required'],
    [{ 'security.protocol': 'SASL_SSL' }, 'Set security.protocol=SSL'],
    [{ 'upstream.security.protocol': 'PLAINTEXT' }, 'set upstream.security.protocol to SSL'],
  ] as const;
  for (const [flags, remedy] of excluded) {
    it(`is refused with ${Object.entries(flags)[0]?.join('=')}`, () => {
      expect(resolving({ ...WITH_KEYS, ...flags }))
        .to.throw(remedy)
        .with.property('message')
        .that.includes('gateway.client.keys.dir');
    });
  }
});
