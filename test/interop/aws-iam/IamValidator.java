import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.URI;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.Provider;
import java.security.Security;
import java.time.OffsetDateTime;
import java.time.format.DateTimeFormatter;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.sasl.SaslServer;
import javax.security.sasl.SaslServerFactory;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallback;
import org.apache.kafka.common.security.plain.PlainLoginModule;

/**
 * Lets an Apache Kafka broker verify the logins of AWS's libraries, by Signature Version 4. It stands
 * in for Amazon MSK, whose implementation is not public. The access key is the principal, and its
 * secret is "KEY-secret". The broker needs these system properties:
 *
 * <pre>
 * iam.region  the region that a signature must name
 * iam.hosts   the host names that AWS_MSK_IAM may sign, separated by commas
 * iam.logins  a file that gets the line "MECHANISM KEY HOST" for each accepted login
 * </pre>
 */
public final class IamValidator {
    private static final String MECHANISM = "AWS_MSK_IAM";
    private static final String REGION = System.getProperty("iam.region");
    private static final List<String> SIGNED_PARAMETERS = List.of(
        "Action", "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-SignedHeaders");

    /** The fields have the names of the methods of OAuthBearerToken. The lifetime is the time of expiry. */
    private record Login(String value, String principalName, Long startTimeMs, long lifetimeMs, Set<String> scope)
        implements OAuthBearerToken { }

    /** Verifies the presigned request "GET /" to a host, and records the login. */
    private static Login verify(String mechanism, String host, SortedMap<String, String> query, String signature)
        throws GeneralSecurityException, IOException {
        String date = query.get("X-Amz-Date");
        String accessKey = query.get("X-Amz-Credential").split("/")[0];
        String scope = date.substring(0, 8) + "/" + REGION + "/kafka-cluster/aws4_request";
        String canonicalQuery = query.entrySet().stream()
            .map(entry -> entry.getKey() + "=" + URLEncoder.encode(entry.getValue(), UTF_8))
            .collect(Collectors.joining("&"));
        String request = String.join("\n", "GET", "/", canonicalQuery, "host:" + host, "", "host", sha256(""));
        byte[] key = ("AWS4" + accessKey + "-secret").getBytes(UTF_8);
        for (String part : scope.split("/")) key = hmac(key, part);
        byte[] expected = hmac(key, String.join("\n", "AWS4-HMAC-SHA256", date, scope, sha256(request)));
        require(HexFormat.of().formatHex(expected).equals(signature), "The signature does not match");
        require(query.get("Action").equals("kafka-cluster:Connect"), "The action is not Connect");

        long startMs = OffsetDateTime.parse(date, DateTimeFormatter.ofPattern("yyyyMMdd'T'HHmmssX")).toInstant().toEpochMilli();
        long expiryMs = startMs + 1_000 * Long.parseLong(query.get("X-Amz-Expires"));
        require(expiryMs > System.currentTimeMillis(), "The signature has expired");
        Files.writeString(Path.of(System.getProperty("iam.logins")), mechanism + " " + accessKey + " " + host + "\n",
            StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        return new Login(signature, accessKey, startMs, expiryMs, Set.of());
    }

    private static void require(boolean condition, String message) {
        if (!condition) throw new SaslAuthenticationException(message);
    }

    private static String sha256(String text) throws GeneralSecurityException {
        return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(text.getBytes(UTF_8)));
    }

    private static byte[] hmac(byte[] key, String text) throws GeneralSecurityException {
        Mac mac = Mac.getInstance("HmacSHA256");
        mac.init(new SecretKeySpec(key, "HmacSHA256"));
        return mac.doFinal(text.getBytes(UTF_8));
    }

    /** Validates the tokens of OAUTHBEARER, each of which is a presigned URL in Base64. */
    public static final class Tokens implements AuthenticateCallbackHandler {
        @Override
        public void handle(Callback[] callbacks) throws IOException, UnsupportedCallbackException {
            for (Callback callback : callbacks) {
                if (!(callback instanceof OAuthBearerValidatorCallback validation)) throw new UnsupportedCallbackException(callback);
                try {
                    validation.token(verifyToken(validation.tokenValue()));
                } catch (GeneralSecurityException | RuntimeException e) {
                    validation.error("invalid_token", null, null);
                }
            }
        }

        private static Login verifyToken(String token) throws GeneralSecurityException, IOException {
            URI url = URI.create(new String(Base64.getUrlDecoder().decode(token), UTF_8));
            require(url.getHost().equals("kafka." + REGION + ".amazonaws.com"), "The host is not that of the region");
            SortedMap<String, String> query = new TreeMap<>();
            for (String pair : url.getRawQuery().split("&")) {
                String[] parts = pair.split("=", 2);
                query.put(parts[0], URLDecoder.decode(parts[1], UTF_8));
            }
            String signature = query.get("X-Amz-Signature");
            query.keySet().retainAll(SIGNED_PARAMETERS);
            return verify("OAUTHBEARER", url.getHost(), query, signature);
        }

        @Override public void configure(Map<String, ?> configs, String mechanism, List<AppConfigurationEntry> entries) { }
        @Override public void close() { }
    }

    /** Registers AWS_MSK_IAM when the broker loads this class from its JAAS configuration. */
    public static final class Module extends PlainLoginModule {
        static {
            Security.addProvider(new Provider("IamValidator", "1", "The server of " + MECHANISM) {
                {
                    put("SaslServerFactory." + MECHANISM, Factory.class.getName());
                }
            });
        }
    }

    public static final class Factory implements SaslServerFactory {
        @Override
        public SaslServer createSaslServer(String mechanism, String protocol, String name, Map<String, ?> properties, CallbackHandler handler) {
            return new Server();
        }

        @Override
        public String[] getMechanismNames(Map<String, ?> properties) {
            return new String[] {MECHANISM};
        }
    }

    /** The client's only message is a JSON object with the parameters of the request, in lower case. */
    private static final class Server implements SaslServer {
        private Login login;

        @Override
        public byte[] evaluateResponse(byte[] message) {
            try {
                JsonNode fields = new ObjectMapper().readTree(message);
                String host = fields.path("host").asText();
                require(List.of(System.getProperty("iam.hosts").split(",")).contains(host), "The host " + host + " is not allowed");
                SortedMap<String, String> query = new TreeMap<>();
                for (String name : SIGNED_PARAMETERS) query.put(name, fields.path(name.toLowerCase()).asText());
                login = verify(MECHANISM, host, query, fields.path("x-amz-signature").asText());
            } catch (GeneralSecurityException | IOException e) {
                throw new SaslAuthenticationException("The login cannot be verified", e);
            }
            return "{\"version\":\"2020_10_22\",\"request-id\":\"test\"}".getBytes(UTF_8);
        }

        @Override public String getMechanismName() { return MECHANISM; }
        @Override public boolean isComplete() { return login != null; }
        @Override public String getAuthorizationID() { return login.principalName(); }
        @Override public Object getNegotiatedProperty(String name) { return null; }
        @Override public byte[] unwrap(byte[] bytes, int offset, int length) { throw new IllegalStateException(); }
        @Override public byte[] wrap(byte[] bytes, int offset, int length) { throw new IllegalStateException(); }
        @Override public void dispose() { }
    }
}
