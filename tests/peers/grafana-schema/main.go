// Checks a dashboard against Grafana's schema, with the types that the Grafana Foundation SDK generates from it.
//
// Usage: peer FILE
package main

import (
	"encoding/json"
	"log"
	"os"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

func main() {
	log.SetFlags(0)
	runtime := cog.NewRuntime()
	runtime.RegisterDataqueryVariant(prometheus.VariantConfig())
	runtime.RegisterPanelcfgVariant(stat.VariantConfig())
	runtime.RegisterPanelcfgVariant(timeseries.VariantConfig())

	text, err := os.ReadFile(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	check("dashboard", new(dashboard.Dashboard).UnmarshalJSONStrict(text))
	var board dashboard.Dashboard
	check("dashboard", json.Unmarshal(text, &board))
	check("dashboard", board.Validate())

	// The strict decoder of a dashboard skips queries, field settings, and the options of panels whose type it does not know.
	var parts struct {
		Panels []struct {
			Type, Title string
			Targets     []json.RawMessage
			FieldConfig json.RawMessage
		}
	}
	check("dashboard", json.Unmarshal(text, &parts))
	for _, panel := range parts.Panels {
		if _, known := cog.ConfigForPanelcfgVariant(panel.Type); !known && panel.Type != "row" {
			log.Fatalf("%s: cannot check a panel of type %q: register its variant", panel.Title, panel.Type)
		}
		check(panel.Title, new(dashboard.FieldConfigSource).UnmarshalJSONStrict(panel.FieldConfig))
		for _, target := range panel.Targets {
			check(panel.Title, new(prometheus.Dataquery).UnmarshalJSONStrict(target))
		}
	}
}

// check exits if there is an error. On success, the strict decoders return an empty list of errors instead of nil.
func check(part string, err error) {
	if err != nil && err.Error() != "" {
		log.Fatalf("%s: %v", part, err)
	}
}
