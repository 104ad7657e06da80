// Prints the names that Kafka gives. Each input line is a certificate, or mapping rules and a subject; all in base64.

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Base64;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

public class Principals {
    public static void main(String[] args) throws Exception {
        for (String line : new String(System.in.readAllBytes(), UTF_8).split("\n")) {
            String[] fields = line.split(" ", -1);
            String name = fields.length == 1 ? subject(decode(fields[0])) : map(decode(fields[0]), decode(fields[1]));
            System.out.println("name " + (name == null ? "-" : Base64.getEncoder().encodeToString(name.getBytes(UTF_8))));
        }
    }

    private static String decode(String base64) {
        return new String(Base64.getDecoder().decode(base64), UTF_8);
    }

    private static String subject(String pem) throws Exception {
        var input = new ByteArrayInputStream(pem.getBytes(UTF_8));
        var certificate = (X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(input);
        return certificate.getSubjectX500Principal().getName();
    }

    private static String map(String rules, String subject) throws Exception {
        try {
            return SslPrincipalMapper.fromRules(rules).getName(subject);
        } catch (SslPrincipalMapper.NoMatchingRule error) {
            return null;
        }
    }
}
