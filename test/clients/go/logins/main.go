// franz-go attempts the logins of test/clients/security/cases.ts, which come on standard input.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func optionsOf(login map[string]string) []kgo.Opt {
	options := []kgo.Opt{kgo.SeedBrokers("127.0.0.1:" + login["port"]), kgo.DefaultProduceTopic(login["topic"])}
	if strings.HasSuffix(login["protocol"], "SSL") {
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(login["trusted"])))
		if path := login["identity"]; path != "" {
			config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(path, path))}
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	user, password := login["user"], login["password"]
	salted := scram.Auth{User: user, Pass: password, IsToken: login["isToken"] != ""}
	switch login["mechanism"] {
	case "PLAIN":
		return append(options, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	case "SCRAM-SHA-256":
		return append(options, kgo.SASL(salted.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		return append(options, kgo.SASL(salted.AsSha512Mechanism()))
	case "OAUTHBEARER":
		return append(options, kgo.SASL(oauth.Auth{Token: string(must(os.ReadFile(password)))}.AsMechanism()))
	}
	return options
}

func attempt(login map[string]string) error {
	client := must(kgo.NewClient(optionsOf(login)...))
	defer client.Close()
	timeout := time.Duration(must(strconv.Atoi(login["timeoutMs"]))) * time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	// A producer would retry a failed login, and hide its error.
	if err := client.Ping(ctx); err != nil {
		return err
	}
	for index := range must(strconv.Atoi(login["count"])) {
		if index > 0 {
			time.Sleep(500 * time.Millisecond)
		}
		if err := client.ProduceSync(ctx, kgo.StringRecord(login["name"])).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

func main() {
	var running sync.WaitGroup
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		login := map[string]string{}
		for field := range strings.SplitSeq(lines.Text(), "\t") {
			key, value, _ := strings.Cut(field, "=")
			login[key] = value
		}
		running.Go(func() {
			if err := attempt(login); err != nil {
				fmt.Println("refused", login["name"], err)
			} else {
				fmt.Println("accepted", login["name"])
			}
		})
	}
	running.Wait()
}
