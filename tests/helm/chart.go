// Package helm checks the Helm chart without a Kubernetes cluster. tests/kubernetes-cluster installs it in one.
package helm

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	chartv2 "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/scheme"
)

const (
	chartDir    = "../../packaging/helm/chorad"
	oldChartDir = "testdata/chart-27240440"
)

// release is one `helm install` or `helm upgrade`.
type release struct {
	name, namespace string
	values          string           // YAML, as in a file given with --values
	existing        []runtime.Object // what the chart's lookups find
	revision        int
	kubeVersion     string   // Helm's default if empty
	old             bool     // the chart of oldChartDir
	reuse           bool     // that chart's defaults replace this one's, as with --reuse-values
	aliases         []string // the chart is a dependency of another one, under these names
}

// GetClientFor implements engine.ClientProvider.
func (r release) GetClientFor(apiVersion, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	resource, _ := meta.UnsafeGuessKindToResource(schema.FromAPIVersionAndKind(apiVersion, kind))
	return fake.NewSimpleDynamicClient(scheme.Scheme, r.existing...).Resource(resource), true, nil
}

func (r release) load() (*chartv2.Chart, error) {
	old, err := loader.Load(oldChartDir)
	if err != nil {
		return nil, err
	}
	chart := old
	if !r.old {
		if chart, err = loader.Load(chartDir); err != nil {
			return nil, err
		}
	}
	if r.reuse {
		chart.Values = old.Values
	}
	if r.aliases == nil {
		return chart, nil
	}
	parent := &chartv2.Chart{Metadata: &chartv2.Metadata{Name: "parent"}, Values: map[string]any{}}
	for _, alias := range r.aliases {
		// Helm applies an alias in the same way.
		dependency, metadata := *chart, *chart.Metadata
		metadata.Name, dependency.Metadata = alias, &metadata
		parent.AddDependency(&dependency)
	}
	return parent, nil
}

// render validates the values and returns the objects of the release, including its hooks.
func (r release) render() ([]runtime.Object, error) {
	chart, err := r.load()
	if err != nil {
		return nil, err
	}
	given, err := loader.LoadValues(strings.NewReader(r.values))
	if err != nil {
		return nil, err
	}
	capabilities := common.DefaultCapabilities.Copy()
	if r.kubeVersion != "" {
		capabilities.KubeVersion.Version = r.kubeVersion
	}
	values, err := util.ToRenderValues(chart, given,
		common.ReleaseOptions{Name: r.name, Namespace: r.namespace, Revision: r.revision}, capabilities)
	if err != nil {
		return nil, err
	}
	files, err := engine.RenderWithClientProvider(chart, values, r)
	if err != nil {
		return nil, err
	}
	var objects []runtime.Object
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !strings.HasSuffix(name, ".yaml") {
			continue
		}
		decoded, err := decode(files[name])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		// Helm adds the namespace that the old chart omits. kubectl would not.
		for _, object := range decoded {
			if r.old {
				object.(interface{ SetNamespace(string) }).SetNamespace(r.namespace)
			}
		}
		objects = append(objects, decoded...)
	}
	return objects, nil
}

// decode reads YAML documents into Kubernetes' API types. Unknown and duplicate fields are errors.
// Custom resources stay unstructured.
func decode(text string) ([]runtime.Object, error) {
	decoder := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	documents := yaml.NewYAMLReader(bufio.NewReader(strings.NewReader(text)))
	var objects []runtime.Object
	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return objects, nil
		} else if err != nil {
			return nil, err
		}
		if strings.Trim(string(document), "- \n") == "" {
			continue
		}
		object, _, err := decoder.Decode(document, nil, nil)
		if runtime.IsNotRegisteredError(err) {
			custom := &unstructured.Unstructured{}
			object, err = custom, yaml.UnmarshalStrict(document, &custom.Object)
		}
		if err != nil {
			return nil, err
		}
		objects = append(objects, object)
	}
}

// ofType selects the objects of one API type.
func ofType[T runtime.Object](objects []runtime.Object) []T {
	var selected []T
	for _, object := range objects {
		if typed, ok := object.(T); ok {
			selected = append(selected, typed)
		}
	}
	return selected
}
