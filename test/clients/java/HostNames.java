// Prints for each line of input, a certificate in base64 and a host, whether Java's TLS client accepts the name.

import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.InputStreamReader;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Base64;
import sun.security.util.HostnameChecker;

public class HostNames {
  public static void main(String[] args) throws Exception {
    var factory = CertificateFactory.getInstance("X.509");
    for (String line : new BufferedReader(new InputStreamReader(System.in)).lines().toList()) {
      String[] words = line.split(" ");
      var bytes = new ByteArrayInputStream(Base64.getDecoder().decode(words[0]));
      var certificate = (X509Certificate) factory.generateCertificate(bytes);
      try {
        HostnameChecker.getInstance(HostnameChecker.TYPE_TLS).match(words[1], certificate, false);
        System.out.println("true");
      } catch (CertificateException refusal) {
        System.out.println("false");
      }
    }
  }
}
