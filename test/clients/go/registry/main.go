// franz-go's client of the schema registry: registry REGISTRY_URL OTHER_NODE'S_URL
package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/sr"

	"milena/clients/expect"
)

const (
	first    = `{"type":"record","name":"Go","fields":[{"name":"a","type":"int"}]}`
	second   = `{"type":"record","name":"Go","fields":[{"name":"a","type":"long"}]}`
	breaking = `{"type":"record","name":"Go","fields":[{"name":"a","type":"string"}]}`
)

func connect(url string) *sr.Client {
	client, err := sr.NewClient(sr.URLs(url), sr.BasicAuth("app", "app-secret"))
	expect.NoError(err)
	return client
}

func must[T any](value T, err error) T {
	expect.NoError(err)
	return value
}

func check(name string, problems ...error) {
	if err := errors.Join(problems...); err != nil {
		fmt.Printf("not ok - %s\n%v\n", name, err)
	} else {
		fmt.Println("ok -", name)
	}
}

func codeOf(err error) int {
	var response *sr.ResponseError
	if errors.As(err, &response) {
		return response.ErrorCode
	}
	return 0
}

func main() {
	ctx := context.Background()
	client, other := connect(os.Args[1]), connect(os.Args[2])

	one := must(client.CreateSchema(ctx, "go/value", sr.Schema{Schema: first}))
	two := must(other.CreateSchema(ctx, "go/value", sr.Schema{Schema: second}))
	check("versions are created at two nodes, and found",
		expect.Equal("version", two.Version, 2),
		expect.Equal("text", must(other.SchemaTextByID(ctx, one.ID)), first),
		expect.Equal("latest", must(client.SchemaByVersion(ctx, "go/value", -1)).ID, two.ID),
		expect.Equal("look-up", must(client.LookupSchema(ctx, "go/value", sr.Schema{Schema: first})).ID, one.ID),
		expect.Equal("versions", len(must(client.Schemas(ctx, "go/value"))), 2))

	set := client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFullTransitive}, "go/value")[0]
	verdict := must(other.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), "go/value", -2, sr.Schema{Schema: breaking}))
	check("a level is set, and applied", set.Err,
		expect.Equal("level", other.Compatibility(ctx, "go/value")[0].Level, sr.CompatFullTransitive),
		expect.Equal("is compatible", verdict.Is, false),
		expect.Equal("has messages", len(verdict.Messages) > 0, true),
		client.ResetCompatibility(ctx, "go/value")[0].Err)

	money := sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Money { int64 cents = 1; }`}
	must(client.CreateSchema(ctx, "go-money", money))
	bill := must(client.CreateSchema(ctx, "go-bill", sr.Schema{
		Type:       sr.TypeProtobuf,
		Schema:     `syntax = "proto3"; import "money.proto"; message Bill { Money sum = 1; }`,
		References: []sr.SchemaReference{{Name: "money.proto", Subject: "go-money", Version: 1}},
	}))
	_, refusal := client.DeleteSubject(ctx, "go-money", sr.SoftDelete)
	check("a reference is listed, and protected",
		expect.Equal("referrer", must(other.SchemaReferences(ctx, "go-money", 1))[0].ID, bill.ID),
		expect.Equal("code", codeOf(refusal), 42206))

	mode := client.SetMode(ctx, sr.ModeImport, "go-import")[0]
	imported := must(client.CreateSchemaWithIDAndVersion(ctx, "go-import", sr.Schema{Schema: breaking}, 100_000, 4))
	check("an import keeps its id and its version", mode.Err,
		expect.Equal("numbers", [2]int{imported.ID, imported.Version}, [2]int{100_000, 4}),
		client.ResetMode(ctx, "go-import")[0].Err)

	must(client.DeleteSubject(ctx, "go/value", sr.SoftDelete))
	deleted := must(other.DeleteSubject(ctx, "go/value", sr.HardDelete))
	_, gone := other.SchemaByID(ctx, one.ID)
	check("a subject is deleted", expect.Equal("versions", len(deleted), 2), expect.Equal("code", codeOf(gone), 40403))
}
